//! Holds the clients of a sleeping workload until one of its pods accepts them.
//!
//! The waiting clients are listed here. [`reports`] tells a master of them, which wakes the workload.

pub(crate) mod reports;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until};
use xebec_service_routes::waking::{MAX_REPORTED_USES, MAX_WAIT};
use xebec_shares::{SharedLimit, TenantShare};
use xebec_traffic::ConnectionOutcome;

use crate::connection::UpstreamConnection;
use crate::forward::Forwarder;
use crate::routes::{ClientOrigin, Route};

/// The bounds of the pause between two attempts at a pod that is ready but does not listen yet.
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(2);
const MAX_RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A client that waits at a port. It may have many connections there.
#[derive(Clone, PartialEq, Eq, Hash)]
struct WaitingClient {
    /// The name of the route.
    port: Arc<str>,
    origin: ClientOrigin,
}

/// The clients that wait.
pub(crate) struct WaitingRoom {
    /// Each connection holds a receiver, and a change tells it that a policy forbids it.
    clients: Mutex<HashMap<WaitingClient, watch::Sender<()>>>,
    arrival: Notify,
    /// Shared among the called namespaces, because the ingress is the client for all of them.
    seats: SharedLimit,
}

impl Default for WaitingRoom {
    fn default() -> Self {
        Self {
            clients: Mutex::default(),
            arrival: Notify::new(),
            seats: SharedLimit::new("connections that wait for a pod", MAX_REPORTED_USES, TenantShare::Half),
        }
    }
}

impl WaitingRoom {
    /// Lists a client until the receiver is dropped.
    fn enter(&self, client: WaitingClient) -> watch::Receiver<()> {
        let mut clients = self.remaining_clients();
        let denial = clients.entry(client).or_default();
        if denial.is_closed() {
            self.arrival.notify_one();
        }
        denial.subscribe()
    }

    fn deny(&self, client: &WaitingClient) {
        if let Some(denial) = self.remaining_clients().remove(client) {
            denial.send_replace(());
        }
    }

    fn remaining_clients(&self) -> MutexGuard<'_, HashMap<WaitingClient, watch::Sender<()>>> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|_, denial| !denial.is_closed());
        clients
    }
}

/// Connects to an endpoint of a route whose workload may sleep. While there is none, or all refuse, the client waits.
pub(crate) async fn connect(
    forwarder: &Forwarder,
    route: &Route,
    origin: ClientOrigin,
    destination: SocketAddr,
) -> Result<UpstreamConnection, ConnectionOutcome> {
    let started = Instant::now();
    let mut seat = None;
    loop {
        let new_routes = forwarder.routes_changed.notified();
        let current = forwarder.find_route(origin, destination).ok_or(ConnectionOutcome::NotServed)?;
        let failure = match forwarder.try_endpoints(current, origin, destination).await {
            Err(failure @ (ConnectionOutcome::NotServed | ConnectionOutcome::Refused)) => failure,
            outcome => return outcome,
        };
        if !forwarder.find_route(origin, destination).is_some_and(|route| route.may_sleep) {
            return Err(failure);
        }
        let (_, denial) = match &mut seat {
            Some(seat) => seat,
            None => {
                let room = &forwarder.waiting_room;
                let permit = room.seats.try_take(&route.namespace, 1).map_err(|_| failure)?;
                tracing::debug!(port = %route.name, client = %origin.address, "a client waits for a pod");
                seat.insert((permit, room.enter(WaitingClient { port: route.name.clone(), origin })))
            }
        };
        let pause = (started.elapsed() / 16).clamp(MIN_RETRY_PAUSE, MAX_RETRY_PAUSE);
        tokio::select! {
            biased;
            () = sleep_until(started + MAX_WAIT) => return Err(failure),
            _ = denial.changed() => return Err(ConnectionOutcome::Denied),
            () = new_routes => {}
            () = sleep(pause), if failure == ConnectionOutcome::Refused => {}
        }
    }
}
