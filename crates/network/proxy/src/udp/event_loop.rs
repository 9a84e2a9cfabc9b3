//! The event loop of the UDP thread: reads a batch of datagrams from each ready socket and forwards
//! it. New routes take effect between two batches.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use lru::LruCache;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use socket2::SockRef;
use xebec_host::datagram::DatagramBatch;
use xebec_service_routes::Protocol;
use xebec_traffic::ConnectionOutcome;

use super::client_ports::{ClientPortClaim, ClientPorts};
use super::flow_table::{FlowKey, FlowTable};
use super::sockets;
use super::{DetachedFlow, WorkerSignals};
use crate::forward::{Forwarder, MAX_ATTEMPTS, SourceAddress, now_ms};
use crate::routes::{Backend, BackendConnection, Route, Routes};

/// The maximum number of ready sockets per iteration.
const MAX_EVENTS: usize = 64;
/// Enough for any UDP datagram.
const MAX_DATAGRAM_BYTES: usize = 1 << 16;
/// Bounds the sockets for replies. Each takes a file descriptor, and one tenant can have thousands of ports.
const FLOWS_PER_REPLY_SOCKET: usize = 8;
/// How often to remove idle flows, while there are any.
const SWEEP_MS: u16 = 1000;
/// How long to wait after an error of the loop itself.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

const LISTENER_TOKEN: u64 = u64::MAX;
const WAKE_TOKEN: u64 = u64::MAX - 1;

/// The state of the loop, owned by its thread.
pub(super) struct EventLoop {
    epoll: Epoll,
    signals: Arc<WorkerSignals>,
    listener: OwnedFd,
    forwarder: Arc<Forwarder>,
    routes: Arc<Routes>,
    flows: FlowTable<EndpointSocket>,
    /// Sockets that reply from a Service's address. One that was evicted is opened again.
    reply_sockets: LruCache<SocketAddr, OwnedFd>,
    _path_size_listener: Option<OwnedFd>,
    client_ports: ClientPorts,
    batch: DatagramBatch,
    swept_ms: u64,
    known_policy_lapses: u64,
}

/// The endpoint side of a flow.
struct EndpointSocket {
    socket: OwnedFd,
    backend: BackendConnection,
    _client_port: Option<ClientPortClaim>,
}

impl EventLoop {
    pub(super) fn new(
        listener: OwnedFd,
        forwarder: Arc<Forwarder>,
        signals: Arc<WorkerSignals>,
        limit: usize,
    ) -> io::Result<Self> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        epoll.add(&listener, EpollEvent::new(EpollFlags::EPOLLIN, LISTENER_TOKEN))?;
        epoll.add(&signals.wake, EpollEvent::new(EpollFlags::EPOLLIN, WAKE_TOKEN))?;
        let flows = FlowTable::new(limit);
        let routes = forwarder.routes();
        let mut reply_sockets = LruCache::unbounded();
        reply_sockets.resize(NonZeroUsize::MIN.saturating_add(limit / FLOWS_PER_REPLY_SOCKET));
        let batch = DatagramBatch::new(MAX_DATAGRAM_BYTES);
        let _path_size_listener = if SockRef::from(&listener).local_addr()?.is_ipv6() {
            let opened = sockets::path_size_listener();
            opened
                .inspect_err(|error| tracing::warn!(%error, "large UDP replies may get lost on narrow paths"))
                .ok()
        } else {
            None
        };
        Ok(Self {
            epoll,
            signals,
            listener,
            forwarder,
            routes,
            flows,
            reply_sockets,
            _path_size_listener,
            client_ports: ClientPorts::default(),
            batch,
            swept_ms: 0,
            known_policy_lapses: 0,
        })
    }

    pub(super) fn attach(&mut self, DetachedFlow { key, endpoint, is_long_lived, socket }: DetachedFlow) {
        let has_client_port =
            SockRef::from(&socket).local_addr().is_ok_and(|it| it.as_socket() == Some(key.client));
        let _client_port =
            if has_client_port { self.client_ports.claim(key, endpoint.address) } else { None };
        let flow = EndpointSocket {
            socket,
            backend: self.routes.backend(endpoint).track_connection(),
            _client_port,
        };
        let now_ms = now_ms();
        let number = self.flows.adopt(key, self.tenant(key), flow, now_ms);
        if self.register(number).is_some() && is_long_lived {
            self.flows.find_by_endpoint(number, now_ms);
            self.flows.find_by_client(key, now_ms);
        }
    }

    pub(super) fn run(mut self) -> Vec<DetachedFlow> {
        while !self.signals.stop.load(Ordering::Relaxed) {
            if let Err(error) = self.poll_once() {
                tracing::warn!(%error, "the UDP event loop failed; retrying");
                std::thread::sleep(ERROR_PAUSE);
            }
        }
        self.flows
            .into_flows()
            .map(|(key, EndpointSocket { socket, backend, .. }, is_long_lived)| DetachedFlow {
                key,
                endpoint: backend.endpoint,
                is_long_lived,
                socket,
            })
            .collect()
    }

    fn poll_once(&mut self) -> io::Result<()> {
        let mut events = [EpollEvent::empty(); MAX_EVENTS];
        let timeout = if self.flows.is_empty() { EpollTimeout::NONE } else { EpollTimeout::from(SWEEP_MS) };
        let count = match self.epoll.wait(&mut events, timeout) {
            Err(Errno::EINTR) => return Ok(()),
            outcome => outcome?,
        };
        let now_ms = now_ms();
        for event in &events[..count] {
            match event.data() {
                WAKE_TOKEN => self.update_routes(),
                LISTENER_TOKEN => self.receive_from_clients(now_ms)?,
                flow => self.receive_from_endpoint(
                    usize::try_from(flow).expect("the token is a flow number"),
                    now_ms,
                ),
            }
        }
        if now_ms.saturating_sub(self.swept_ms) >= u64::from(SWEEP_MS) {
            self.flows.expire(now_ms);
            self.swept_ms = now_ms;
        }
        Ok(())
    }

    /// Loads the current routes and removes flows whose endpoint is no longer in use. The client's
    /// next datagram gets another endpoint.
    fn update_routes(&mut self) {
        // An empty eventfd means that an earlier wake-up covered this one.
        let _ = self.signals.wake.read();
        self.routes = self.forwarder.routes();
        let routes = &self.routes;
        let forwarder = &self.forwarder;
        let is_in_use = |key: FlowKey, flow: &EndpointSocket| {
            find_route(routes, forwarder, key).is_some_and(|route| route.has_endpoint(flow.backend.endpoint))
        };
        self.flows.retain(is_in_use);
        let lapses = forwarder.policy_lapses();
        if std::mem::replace(&mut self.known_policy_lapses, lapses) != lapses {
            self.flows.retain(|key, flow| {
                forwarder.is_allowed(Protocol::Udp, key.client.ip(), flow.backend.endpoint.address)
            });
        }
        let addresses = self.reply_sockets.iter().map(|(address, _)| *address);
        for unused in Vec::from_iter(addresses.filter(|address| !routes.serves(Protocol::Udp, *address))) {
            self.reply_sockets.pop(&unused);
        }
    }

    fn receive_from_clients(&mut self, now_ms: u64) -> io::Result<()> {
        let received = match self.batch.try_receive(&self.listener) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
            outcome => outcome?,
        };
        let mut start = 0;
        while start < received {
            let indices = self.batch.same_flow(start);
            start = indices.end;
            let addresses = self.batch.addresses(indices.start);
            if let Some(destination) = addresses.destination {
                self.send_to_endpoint(FlowKey { client: addresses.source, destination }, indices, now_ms);
            }
        }
        Ok(())
    }

    /// Sends a client's datagrams to its endpoint. If the endpoint refused earlier ones, picks
    /// another.
    fn send_to_endpoint(&mut self, key: FlowKey, indices: Range<usize>, now_ms: u64) {
        for _ in 0..MAX_ATTEMPTS {
            let existing = self.flows.find_by_client(key, now_ms).map(|(number, _)| number);
            let Some(number) = existing.or_else(|| self.open_flow(key, now_ms)) else { return };
            let Some(flow) = self.flows.get(number) else { return };
            match self.batch.forward(&flow.socket, indices.clone(), None) {
                Err(error) if is_refusal(&error) => self.drop_refused_flow(number),
                Err(error) if error.kind() != ErrorKind::WouldBlock => {
                    return tracing::debug!(%error, destination = %key.destination, "cannot send to an endpoint");
                }
                _ => return,
            }
        }
    }

    /// Opens a flow to an endpoint that is reachable, if there is one.
    fn open_flow(&mut self, key: FlowKey, now_ms: u64) -> Option<usize> {
        let route: Arc<Route> = Arc::clone(find_route(&self.routes, &self.forwarder, key)?);
        let flow = self.try_endpoints(key, &route);
        let outcome = flow.as_ref().err().copied().unwrap_or(ConnectionOutcome::Connected);
        let origin = self.forwarder.origin(key.client.ip(), key.destination);
        self.forwarder.count(Protocol::Udp, origin, &route, outcome);
        let number = self.flows.add(key, self.tenant(key), flow.ok()?, now_ms);
        self.register(number)
    }

    /// Fails with the outcome of the last attempt.
    fn try_endpoints(&self, key: FlowKey, route: &Route) -> Result<EndpointSocket, ConnectionOutcome> {
        let mut tried = Vec::new();
        let mut failure = ConnectionOutcome::NotServed;
        while tried.len() < MAX_ATTEMPTS {
            let backend = self.forwarder.pick(route, key.client.ip(), &tried).ok_or(failure)?;
            let endpoint = backend.endpoint.address;
            tried.push(endpoint);
            if !self.forwarder.is_allowed(Protocol::Udp, key.client.ip(), endpoint) {
                failure = ConnectionOutcome::Denied;
                continue;
            }
            match self.connect(key, backend.clone()) {
                Ok(flow) => return Ok(flow),
                Err(error) => {
                    tracing::debug!(%error, %endpoint, "cannot reach an endpoint");
                    failure = ConnectionOutcome::Unanswered;
                    self.forwarder.mark_suspect(&backend);
                }
            }
        }
        Err(failure)
    }

    fn connect(&self, key: FlowKey, backend: Arc<Backend>) -> io::Result<EndpointSocket> {
        let endpoint = backend.endpoint.address;
        let source = self.forwarder.source_address(&backend, key.client.ip());
        let backend = backend.track_connection();
        if source == SourceAddress::Client(key.client.ip())
            && let Some(claim) = self.client_ports.claim(key, endpoint)
        {
            match sockets::upstream_from(key.client, endpoint) {
                Ok(socket) => return Ok(EndpointSocket { socket, backend, _client_port: Some(claim) }),
                Err(error) => tracing::debug!(%error, client = %key.client, "cannot keep a client's port"),
            }
        }
        Ok(EndpointSocket { socket: sockets::upstream(endpoint, source)?, backend, _client_port: None })
    }

    fn tenant(&self, key: FlowKey) -> Arc<str> {
        self.forwarder.tenant(Protocol::Udp, key.client.ip(), key.destination).name
    }

    /// Waits for the replies of a new flow, or removes it.
    fn register(&mut self, number: usize) -> Option<usize> {
        let event = EpollEvent::new(EpollFlags::EPOLLIN, u64::try_from(number).expect("the value fits"));
        let registered = self.epoll.add(&self.flows.get(number)?.socket, event);
        if let Err(error) = registered {
            tracing::warn!(%error, "cannot register an endpoint socket with epoll");
            self.flows.remove(number);
            return None;
        }
        Some(number)
    }

    /// Removes a flow whose endpoint refuses datagrams.
    fn drop_refused_flow(&mut self, number: usize) {
        if let Some(flow) = self.flows.get(number) {
            self.forwarder.mark_suspect(&flow.backend);
        }
        self.flows.remove(number);
    }

    /// Sends an endpoint's datagrams to the client, from the address that the client used.
    fn receive_from_endpoint(&mut self, number: usize, now_ms: u64) {
        let Some((key, flow)) = self.flows.find_by_endpoint(number, now_ms) else { return };
        let received = match self.batch.try_receive(&flow.socket) {
            Ok(received) => received,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return,
            // The kernel has learned the size of the path, and fragments from now on.
            Err(error) if error.raw_os_error() == Some(nix::libc::EMSGSIZE) => return,
            Err(error) => {
                tracing::debug!(%error, endpoint = %flow.backend.endpoint.address, "cannot receive from an endpoint; dropping the flow");
                if error.kind() == ErrorKind::ConnectionRefused {
                    self.forwarder.refuse_datagram(key.client, key.destination);
                }
                return self.drop_refused_flow(number);
            }
        };
        let open = || sockets::reply_socket(key.destination);
        let sent = match self.reply_sockets.try_get_or_insert(key.destination, open) {
            Ok(socket) => self.batch.forward(socket, 0..received, Some(key.client)),
            Err(error) => Err(error),
        };
        if let Err(error) = sent {
            tracing::debug!(%error, destination = %key.destination, client = %key.client, "cannot send a reply");
        }
    }
}

/// The route of a flow.
fn find_route<'r>(routes: &'r Routes, forwarder: &Forwarder, key: FlowKey) -> Option<&'r Arc<Route>> {
    routes.find(Protocol::Udp, key.destination, forwarder.origin(key.client.ip(), key.destination))
}

fn is_refusal(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable
    )
}
