//! Tells a master which Services of workloads that may sleep are wanted: at once for a client that waits, and each
//! second for connections that are open or have been. It repeats a use until a master has recorded it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use xebec_apimachinery::backoff::Backoff;
use xebec_client::Client;
use xebec_rpc::v1::report_uses_response::Outcome;
use xebec_rpc::v1::sleep_client::SleepClient;
use xebec_rpc::v1::{ReportUsesRequest, ServiceUse, service_use};
use xebec_service_routes::ServicePortName;
use xebec_service_routes::ipv6_edge::client_as_seen_by;
use xebec_service_routes::waking::{MAX_REPORTED_USES, REPORT_INTERVAL};
use xebec_traffic::ClientAddress;

use super::WaitingClient;
use crate::forward::Forwarder;

/// The first pause after a use that was not recorded. It doubles up to [`REPORT_INTERVAL`].
const FIRST_RETRY_PAUSE: Duration = Duration::from_millis(5);

pub(crate) struct UseReporter {
    pub(crate) forwarder: Arc<Forwarder>,
    pub(crate) client: Client,
    pub(crate) node: String,
}

impl UseReporter {
    /// Never returns.
    pub(crate) async fn run(self) {
        let room = &self.forwarder.waiting_room;
        let mut used_ports = BTreeSet::new();
        let mut backoff = Backoff::new(FIRST_RETRY_PAUSE, REPORT_INTERVAL);
        loop {
            let new_routes = self.forwarder.routes_changed.notified();
            let has_running_sleepers = self.forwarder.routes().take_uses(&mut used_ports);
            let has_waiting_clients = !room.remaining_clients().is_empty();
            let is_idle = !has_running_sleepers && !has_waiting_clients && used_ports.is_empty();
            let are_clients_recorded = self.report_waiting_clients().await;
            self.report_ports(&mut used_ports).await;
            let mut pause = REPORT_INTERVAL;
            if are_clients_recorded && used_ports.is_empty() {
                backoff.reset();
            } else {
                pause = backoff.next_wait();
            }
            tokio::select! {
                () = room.arrival.notified() => backoff.reset(),
                () = new_routes, if is_idle => {}
                () = sleep(pause), if !is_idle => {}
            }
        }
    }

    /// Returns whether all have an answer.
    async fn report_waiting_clients(&self) -> bool {
        let room = &self.forwarder.waiting_room;
        let clients = Vec::from_iter(room.remaining_clients().keys().cloned());
        let outcomes = self.send(clients.iter().map(|client| self.describe(client)).collect()).await;
        for (client, _) in clients.iter().zip(&outcomes).filter(|(_, outcome)| **outcome == Outcome::Denied) {
            room.deny(client);
        }
        !outcomes.contains(&Outcome::NotRecorded)
    }

    /// Removes the ports that were recorded.
    async fn report_ports(&self, ports: &mut BTreeSet<Arc<str>>) {
        let all = Vec::from_iter(ports.iter().cloned());
        for batch in all.chunks(MAX_REPORTED_USES) {
            let outcomes = self.send(batch.iter().map(|port| use_of(port)).collect()).await;
            for (port, _) in
                batch.iter().zip(outcomes).filter(|(_, outcome)| *outcome != Outcome::NotRecorded)
            {
                ports.remove(port);
            }
        }
    }

    fn describe(&self, client: &WaitingClient) -> ServiceUse {
        let address = client_as_seen_by(self.forwarder.pods.addr(), client.origin.address).to_string();
        let judged = match self.forwarder.routes().classify(client.origin) {
            ClientAddress::Pod(_) => Some(service_use::Client::PodAddress(address)),
            ClientAddress::Outside => Some(service_use::Client::OutsideAddress(address)),
            // No policy keeps a node from its own pods, and the pod may start on this one.
            ClientAddress::Node => None,
        };
        ServiceUse { client: judged, ..use_of(&client.port) }
    }

    /// Returns an outcome for each use.
    async fn send(&self, uses: Vec<ServiceUse>) -> Vec<Outcome> {
        if uses.is_empty() {
            return Vec::new();
        }
        let request = &ReportUsesRequest { node: self.node.clone(), uses };
        let report = |channel| async move { SleepClient::new(channel).report_uses(request.clone()).await };
        let mut outcomes = match self.client.call_service(true, report).await {
            Ok(answer) => answer.get_ref().outcomes().collect(),
            Err(error) => {
                tracing::debug!(%error, "cannot report the use of Services");
                Vec::new()
            }
        };
        outcomes.resize(request.uses.len(), Outcome::NotRecorded);
        outcomes
    }
}

/// The use of the route with this name.
fn use_of(route: &str) -> ServiceUse {
    let ServicePortName { namespace, service, port } = ServicePortName::parse(route).unwrap_or_default();
    ServiceUse {
        namespace: namespace.to_owned(),
        service: service.to_owned(),
        port_name: port.to_owned(),
        client: None,
    }
}
