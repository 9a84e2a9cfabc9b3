//! Forwards one TCP connection: finds the route by the original destination, connects to an
//! endpoint, and relays. If an endpoint does not accept, the next one is tried.

mod congestion_control;
pub(crate) mod upstream;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use futures::future::{Abortable, Aborted, OptionFuture};
use ipnet::IpNet;
use nix::sys::socket::{setsockopt, sockopt};
use rand::RngExt as _;
use rustix::time::{ClockId, clock_gettime};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use xebec_service_routes::Protocol;
use xebec_service_routes::ipv6_edge::client_as_seen_by;
use xebec_traffic::ConnectionOutcome;

use self::congestion_control::CongestionControl;
use crate::affinity::{AffinityKey, AffinityTable};
use crate::connection::{DetachedConnection, ProxiedConnection, UpstreamConnection};
use crate::connection_counts::{CalledPort, ConnectionCounts, ConnectionEvent};
use crate::handshake::{ConnectionKey, HeldHandshake, HeldHandshakes};
use crate::health_check;
use crate::pipe_pool::PipePool;
use crate::raw_packets::RawSender;
use crate::relay::{BothDirections, UnsentBytes, dead_peer, relay, socket_state};
use crate::routes::{Backend, BackendConnection, BackendState, ClientOrigin, Route, Routes};
use crate::sleep::{self, WaitingRoom};
use crate::tenants::{ClientTenant, ConnectionShares};

/// The maximum number of endpoints to try for one connection or flow.
pub(crate) const MAX_ATTEMPTS: usize = 4;
/// How long an endpoint that failed is tried last.
const SUSPECT_TIME: Duration = Duration::from_secs(5);
/// Clients that do not read keep their pipes, and must not take the file descriptors of other connections.
const CONNECTIONS_PER_PIPE: usize = 8;

/// Where a connection or flow to an endpoint comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceAddress {
    /// The client's address.
    Client(IpAddr),
    /// The node's address.
    Node,
    /// The node's address, with connection tracking. The host's firewall needs that to let in the
    /// replies of an endpoint that is not a pod.
    TrackedNode,
}

impl SourceAddress {
    /// Whether the socket is transparent. The kernel does not track such a socket.
    pub(crate) fn is_transparent(self) -> bool {
        self != Self::TrackedNode
    }
}

/// What all connections and UDP flows share.
pub(crate) struct Forwarder {
    routes: RwLock<Arc<Routes>>,
    pub(crate) routes_changed: Notify,
    pub(crate) waiting_room: WaitingRoom,
    affinities: Mutex<AffinityTable>,
    /// The connections of workers that have stopped.
    pub(crate) detached: Mutex<Vec<DetachedConnection>>,
    pub(crate) pods: IpNet,
    pub(crate) shares: ConnectionShares,
    counts: ConnectionCounts,
    pub(crate) handshakes: HeldHandshakes,
    raw_sender: Arc<RawSender>,
    /// How often the policy table was missing. After each time, all connections and flows are judged again.
    policy_lapses: AtomicU64,
    pipes: PipePool,
    pub(crate) congestion_control: CongestionControl,
}

impl Forwarder {
    pub(crate) fn new(
        pods: IpNet,
        raw_sender: Arc<RawSender>,
        shares: ConnectionShares,
        counts: ConnectionCounts,
    ) -> Self {
        Self {
            routes: RwLock::default(),
            routes_changed: Notify::new(),
            waiting_room: WaitingRoom::default(),
            affinities: Mutex::default(),
            detached: Mutex::default(),
            pods,
            handshakes: HeldHandshakes::default(),
            raw_sender,
            policy_lapses: AtomicU64::new(0),
            pipes: PipePool::new(shares.total / CONNECTIONS_PER_PIPE),
            shares,
            counts,
            congestion_control: CongestionControl::from_host(),
        }
    }

    /// The routes for new connections.
    pub(crate) fn routes(&self) -> Arc<Routes> {
        Arc::clone(&self.routes.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn set_routes(&self, routes: Arc<Routes>) {
        *self.routes.write().unwrap_or_else(PoisonError::into_inner) = routes;
        self.routes_changed.notify_waiters();
    }

    pub(crate) fn policy_lapses(&self) -> u64 {
        self.policy_lapses.load(Ordering::SeqCst)
    }

    pub(crate) fn record_policy_lapse(&self) {
        self.policy_lapses.fetch_add(1, Ordering::SeqCst);
        self.routes().interrupt_relays();
    }

    /// Serves one connection to its end. Resets a client that has no reachable endpoint. Resets
    /// both sides when the endpoint is gone. Cancel safe.
    pub(crate) async fn serve(&self, connection: &mut ProxiedConnection) {
        let ProxiedConnection { client, peer, upstream, unsent } = connection;
        let Ok(destination) = client.local_addr() else { return };
        if upstream.is_none() {
            self.congestion_control.set_for_client(client, self.routes().is_local_pod(peer.ip()));
            let held = self
                .handshakes
                .take(ConnectionKey { client: *peer, destination })
                .map(HeldHandshake::upstream);
            *upstream = match OptionFuture::from(held).await {
                Some(Ok(outcome)) => outcome,
                Some(Err(_)) | None => self.connect(peer.ip(), destination).await,
            };
        }
        let Some(UpstreamConnection { stream: upstream, backend }) = upstream else {
            if let Some(report) = self.routes().health_report(destination) {
                return Box::pin(health_check::answer(client, &report)).await;
            }
            tracing::debug!(%destination, %peer, "no endpoint accepted the connection");
            return reset(client);
        };
        if let Err(error) =
            self.relay_while_alive(client, peer.ip(), destination, upstream, unsent, backend).await
        {
            tracing::debug!(%destination, %peer, %error, "the connection failed");
            reset(client);
            reset(upstream);
        }
    }

    async fn relay_while_alive(
        &self,
        client: &mut TcpStream,
        peer: IpAddr,
        destination: SocketAddr,
        upstream: &mut TcpStream,
        unsent: &mut BothDirections<UnsentBytes>,
        backend: &BackendConnection,
    ) -> io::Result<()> {
        let is_room_needed = || self.shares.is_nearly_used_up(&self.tenant(Protocol::Tcp, peer, destination));
        let _use = backend.begin_use();
        let mut known_lapses = self.policy_lapses();
        loop {
            let (_relay_guard, registration) = backend.register_relay();
            let lapses = self.policy_lapses();
            if lapses != known_lapses && !self.is_allowed(Protocol::Tcp, peer, backend.endpoint.address) {
                return Err(ErrorKind::PermissionDenied.into());
            }
            known_lapses = lapses;
            let probed = match backend.state() {
                BackendState::Listed => None,
                // A pod that has closed its side left all its bytes here, and a slow client still gets them.
                _ if socket_state::has_closed(upstream) => None,
                BackendState::Terminating | BackendState::Unlisted => {
                    upstream.as_fd().try_clone_to_owned().ok()
                }
            };
            let probe = OptionFuture::from(probed.map(|socket| Box::pin(dead_peer::is_dead(socket))));
            tokio::select! {
                biased;
                relayed = Abortable::new(relay(client, upstream, unsent, &self.pipes, &is_room_needed), registration) => {
                    if let Ok(outcome) = relayed {
                        return outcome;
                    }
                }
                Some(Ok(true)) = probe => return Err(ErrorKind::TimedOut.into()),
            }
        }
    }

    /// Connects to an endpoint for a client, and counts the outcome.
    pub(crate) async fn connect(
        &self,
        client: IpAddr,
        destination: SocketAddr,
    ) -> Option<UpstreamConnection> {
        let origin = self.origin(client, destination);
        let Some(route) = self.find_route(origin, destination) else {
            self.count_unserved(client, destination);
            return None;
        };
        let connected = if route.may_sleep {
            // Boxed, so that the future of a usual connection stays small.
            Box::pin(sleep::connect(self, &route, origin, destination)).await
        } else {
            self.try_endpoints(Arc::clone(&route), origin, destination).await
        };
        let outcome = connected.as_ref().err().copied().unwrap_or(ConnectionOutcome::Connected);
        self.count(Protocol::Tcp, origin, &route, outcome);
        connected.ok()
    }

    /// The route of a TCP connection in the current table.
    pub(crate) fn find_route(&self, origin: ClientOrigin, destination: SocketAddr) -> Option<Arc<Route>> {
        self.routes().find(Protocol::Tcp, destination, origin).cloned()
    }

    /// Fails with the outcome of the last attempt.
    pub(crate) async fn try_endpoints(
        &self,
        first_route: Arc<Route>,
        origin: ClientOrigin,
        destination: SocketAddr,
    ) -> Result<UpstreamConnection, ConnectionOutcome> {
        let client = origin.address;
        let mut tried = Vec::new();
        let mut failed = Vec::<Arc<Backend>>::new();
        let mut failure = ConnectionOutcome::NotServed;
        let mut first_route = Some(first_route);
        while tried.len() < MAX_ATTEMPTS {
            // The routes may have changed since the last attempt.
            let route = first_route.take().or_else(|| self.find_route(origin, destination)).ok_or(failure)?;
            let picked = self.pick(&route, client, &tried).ok_or(failure)?;
            // Count the connection before it is established, so that a burst spreads.
            let backend = picked.clone().track_connection();
            let connect_timeout =
                upstream::connect_timeout(remaining_attempts(route.backends.len(), tried.len()));
            let endpoint = picked.endpoint.address;
            let is_allowed = || self.is_allowed(Protocol::Tcp, client, endpoint);
            let connecting = upstream::connect(
                &backend,
                self.source_address(&backend, client),
                is_allowed,
                connect_timeout,
                &self.congestion_control,
            );
            let (relay_guard, registration) = backend.register_relay();
            let connected = Abortable::new(connecting, registration).await;
            drop(relay_guard);
            match connected {
                Ok(Ok(stream)) => {
                    // Endpoints that failed become suspect only once another has accepted. If all fail, the cause may be a
                    // policy against this client, which must not steer other clients away from them.
                    failed.iter().for_each(|backend| self.mark_suspect(backend));
                    return Ok(UpstreamConnection { stream, backend });
                }
                Ok(Err(error)) => {
                    tracing::debug!(%destination, endpoint = %backend.endpoint.address, %error, "cannot connect");
                    failure = match error.kind() {
                        ErrorKind::ConnectionRefused => ConnectionOutcome::Refused,
                        // The kernel drops a SYN that a policy forbids, so the error may be a timeout.
                        _ if !is_allowed() => ConnectionOutcome::Denied,
                        _ => ConnectionOutcome::Unanswered,
                    };
                    if error.kind() != ErrorKind::PermissionDenied {
                        failed.push(picked);
                    }
                }
                Err(Aborted) => {
                    tracing::debug!(%destination, endpoint = %backend.endpoint.address, "the endpoint changed while connecting");
                    // An endpoint that is still listed may serve, as the last pods of a Service do while they terminate.
                    if backend.state() != BackendState::Unlisted {
                        continue;
                    }
                }
            }
            tried.push(backend.endpoint.address);
        }
        Err(failure)
    }

    /// Counts a connection or a flow that has a route.
    pub(crate) fn count(
        &self,
        protocol: Protocol,
        origin: ClientOrigin,
        route: &Route,
        outcome: ConnectionOutcome,
    ) {
        let called = CalledPort::Route(Arc::clone(&route.name));
        self.counts.count(self.routes().classify(origin), ConnectionEvent { called, protocol, outcome });
    }

    /// Counts a TCP connection to an address and port that no Service serves.
    pub(crate) fn count_unserved(&self, client: IpAddr, destination: SocketAddr) {
        let event = ConnectionEvent {
            called: CalledPort::Address(destination),
            protocol: Protocol::Tcp,
            outcome: ConnectionOutcome::NotServed,
        };
        self.counts.count(self.routes().classify(self.origin(client, destination)), event);
    }

    /// Picks an endpoint that is not in `tried`. A Service with client affinity prefers the
    /// client's last endpoint.
    pub(crate) fn pick(&self, route: &Route, client: IpAddr, tried: &[SocketAddr]) -> Option<Arc<Backend>> {
        let now_ms = now_ms();
        let mut draw = |limit: usize| rand::rng().random_range(0..limit);
        let Some(timeout) = route.affinity else {
            return route.pick(None, tried, now_ms, &mut draw).cloned();
        };
        let client = AffinityKey { client, service_port: Arc::clone(&route.name) };
        let mut affinities = self.affinities();
        let preferred = affinities.endpoint_for(&client, timeout, now_ms);
        let backend = route.pick(preferred, tried, now_ms, &mut draw).cloned()?;
        affinities.assign(client, backend.endpoint.address, now_ms);
        Some(backend)
    }

    /// Whether the policies that this node enforces allow a connection. A pod may always reach itself,
    /// and no policy can name the host's resolver on loopback.
    pub(crate) fn is_allowed(&self, protocol: Protocol, client: IpAddr, endpoint: SocketAddr) -> bool {
        let client = client_as_seen_by(endpoint.ip(), client);
        client == endpoint.ip()
            || client.is_loopback()
            || (endpoint.port() == 53 && endpoint.ip().is_loopback())
            || self.raw_sender.is_allowed(protocol, client, endpoint)
    }

    /// Classifies a client. The node connects to its own addresses from the same address.
    pub(crate) fn origin(&self, client: IpAddr, destination: SocketAddr) -> ClientOrigin {
        let inside = self.pods.contains(&client) || client.is_loopback() || client == destination.ip();
        ClientOrigin { address: client, inside }
    }

    /// Whose share a client's connection or flow counts for.
    pub(crate) fn tenant(&self, protocol: Protocol, client: IpAddr, destination: SocketAddr) -> ClientTenant {
        let routes = self.routes();
        if routes.is_local_pod(client) {
            return self.shares.tenants.tenant_of_pod(client);
        }
        let route = routes.find(protocol, destination, self.origin(client, destination));
        self.shares.tenants.tenant_of_outside_client(client, route.map(Arc::as_ref))
    }

    /// Deprioritizes this endpoint for [`SUSPECT_TIME`].
    pub(crate) fn mark_suspect(&self, backend: &Backend) {
        backend.mark_suspect(now_ms() + upstream::millis(SUSPECT_TIME));
    }

    /// The source address for a connection to an endpoint. The client's address is preserved if the
    /// replies return through this node: the endpoint is a pod, and it or the client is a pod of this
    /// node. It cannot be the endpoint's own address or a loopback address, because the endpoint
    /// drops such packets.
    pub(crate) fn source_address(&self, backend: &Backend, client: IpAddr) -> SourceAddress {
        let endpoint = backend.endpoint.address.ip();
        let client = client_as_seen_by(endpoint, client);
        if !self.pods.contains(&endpoint) {
            return SourceAddress::TrackedNode;
        }
        let replies_return = backend.endpoint.local || self.routes().is_local_pod(client);
        if replies_return && endpoint != client && !client.is_loopback() {
            SourceAddress::Client(client)
        } else {
            SourceAddress::Node
        }
    }

    pub(crate) fn affinities(&self) -> MutexGuard<'_, AffinityTable> {
        self.affinities.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells a UDP client that nobody listens.
    pub(crate) fn refuse_datagram(&self, client: SocketAddr, destination: SocketAddr) {
        if let Err(error) = self.raw_sender.refuse_datagram(client, destination) {
            tracing::debug!(%error, %client, "cannot pass on a refusal");
        }
    }
}

/// Milliseconds on a clock that all processes of the host share.
pub(crate) fn now_ms() -> u64 {
    upstream::millis(clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default())
}

/// How many endpoints remain to be tried after the next one.
fn remaining_attempts(endpoints: usize, tried: usize) -> usize {
    endpoints.min(MAX_ATTEMPTS).saturating_sub(tried + 1)
}

/// Makes closing this connection send a reset.
pub(crate) fn reset(stream: &TcpStream) {
    let linger = nix::libc::linger { l_onoff: 1, l_linger: 0 };
    if let Err(error) = setsockopt(stream, sockopt::Linger, &linger) {
        tracing::debug!(%error, "cannot set SO_LINGER");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A short timeout for the only endpoint would reset its clients whenever it is busy.
    #[test]
    fn the_last_endpoint_has_a_longer_timeout() {
        let seconds =
            |endpoints, tried| upstream::connect_timeout(remaining_attempts(endpoints, tried)).as_secs();
        assert_eq!(
            [(1, 0), (2, 0), (2, 1), (3, 1), (3, 2)].map(|(all, tried)| seconds(all, tried)),
            [10, 1, 10, 1, 10]
        );
        assert_eq!([(9, 0), (9, 2), (9, 3)].map(|(all, tried)| seconds(all, tried)), [1, 1, 10]);
    }
}
