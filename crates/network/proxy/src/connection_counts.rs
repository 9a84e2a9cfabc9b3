//! Counts who has connected to which Service, and what became of it, until the agent takes the counts.
//!
//! A connection is counted once, on the node of its client. Counting only notes addresses and the name of a route.
//! The Services are looked up when the agent asks.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{service, service_port};
use xebec_service_routes::{Protocol, ServicePortName};
use xebec_traffic::{ClientAddress, ConnectionOutcome, CountedConnections, PendingCounts};

/// What a client has called.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) enum CalledPort {
    /// The route with this name.
    Route(Arc<str>),
    /// An address without a route.
    Address(SocketAddr),
}

#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct ConnectionEvent {
    pub(crate) called: CalledPort,
    pub(crate) protocol: Protocol,
    pub(crate) outcome: ConnectionOutcome,
}

/// The counts of all engines. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ConnectionCounts(Arc<Mutex<PendingCounts<ClientAddress, ConnectionEvent>>>);

impl ConnectionCounts {
    pub(crate) fn count(&self, client: ClientAddress, event: ConnectionEvent) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).count(client, event);
    }

    /// Returns the counts as they were noted, and begins anew.
    pub(crate) fn take_events(&self) -> impl Iterator<Item = (ClientAddress, ConnectionEvent, u32)> + use<> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).into_counts()
    }

    /// Returns the connections to Services, and begins anew. Those to host ports are left out.
    pub(crate) fn take(&self, services: &Cache) -> Vec<CountedConnections> {
        let mut by_address = None;
        let named = self.take_events().filter_map(|(client, event, count)| {
            let (service, port) = match &event.called {
                CalledPort::Route(name) => find_port(services, name)?,
                CalledPort::Address(address) => {
                    let by_address = by_address.get_or_insert_with(|| index_by_address(services));
                    (by_address.get(&address.ip())?.clone(), address.port())
                }
            };
            Some(CountedConnections {
                client,
                namespace: service.namespace().to_owned(),
                service: service.name().to_owned(),
                port,
                protocol: event.protocol,
                outcome: event.outcome,
                count,
            })
        });
        named.collect()
    }
}

/// The Service of a route, and the number of its port.
fn find_port(services: &Cache, route: &str) -> Option<(Arc<Object>, u16)> {
    let name = ServicePortName::parse(route)?;
    let service = services.get(name.namespace, name.service)?;
    let port = service::spec::PORTS.get(&service).find(|port| service_port::NAME.get(port) == name.port)?;
    let number = service_port::PORT.get(port).try_into().ok()?;
    Some((service, number))
}

fn index_by_address(services: &Cache) -> HashMap<IpAddr, Arc<Object>> {
    let mut index = HashMap::new();
    for service in services.list() {
        let addresses =
            service::spec::CLUSTER_IPS.get(&service).chain([service::spec::CLUSTER_IP.get(&service)]);
        index.extend(addresses.filter_map(|text| Some((text.parse::<IpAddr>().ok()?, service.clone()))));
    }
    index
}
