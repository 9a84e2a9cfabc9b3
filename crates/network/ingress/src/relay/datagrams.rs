//! Relays the datagrams of one port.
//!
//! Each address and port of a client is a flow with a socket of its own. A flow keeps its endpoint as long as the
//! route leads there. When flows run out, the port's least recently used one ends. A datagram that meets a full
//! buffer is dropped.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lru::LruCache;
use rand::seq::IndexedRandom as _;
use tokio::net::UdpSocket;
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::ip::IpFamily;
use xebec_ingress_routes::gateway::WeightedBackends;
use xebec_shares::{SharePermit, SharedLimit};

use crate::request_handler::RequestHandler;

/// The limit for all ports together.
pub(crate) const MAX_FLOWS: usize = 16_384;
const MAX_FLOWS_PER_PORT: usize = 4096;
/// The flows of each port that do not count against [`MAX_FLOWS`], so that busy ports cannot silence another.
const RESERVED_FLOWS: usize = 8;
/// A flow ends after a whole period without a datagram.
const IDLE_PERIOD: Duration = Duration::from_secs(60);
const MAX_DATAGRAM_BYTES: usize = 65_535;

pub(crate) struct DatagramRelay {
    socket: Arc<UdpSocket>,
    pod_port: u16,
    handler: Arc<RequestHandler>,
    slots: SharedLimit,
    flows: LruCache<SocketAddr, DatagramFlow>,
}

struct DatagramFlow {
    endpoint: SocketAddr,
    link: Arc<EndpointLink>,
    slot: Option<SharePermit>,
    _replies: AbortOnDropHandle<()>,
}

struct EndpointLink {
    socket: UdpSocket,
    is_used: AtomicBool,
}

impl DatagramRelay {
    pub(crate) fn bind(
        address: SocketAddr,
        handler: Arc<RequestHandler>,
        slots: SharedLimit,
    ) -> io::Result<Self> {
        let socket = Arc::new(register(std::net::UdpSocket::bind(address)?)?);
        Ok(Self { socket, pod_port: address.port(), handler, slots, flows: LruCache::unbounded() })
    }

    /// Relays datagrams until its task is aborted.
    pub(crate) async fn run(mut self) {
        let mut buffer = Vec::with_capacity(MAX_DATAGRAM_BYTES);
        let mut sweeps = tokio::time::interval(IDLE_PERIOD);
        loop {
            buffer.clear();
            tokio::select! {
                received = self.socket.recv_buf_from(&mut buffer) => {
                    if let Err(error) = received.and_then(|(_, client)| self.forward(client, &buffer)) {
                        tracing::debug!(%error, "dropped a datagram");
                    }
                }
                _ = sweeps.tick() => self.end_idle_flows(),
            }
        }
    }

    fn forward(&mut self, client: SocketAddr, datagram: &[u8]) -> io::Result<()> {
        let table = self.handler.table.load();
        let backends =
            table.gateway_ports.get(&self.pod_port).and_then(|port| port.listener("")?.relay_backends(""));
        if let Some(flow) =
            self.flows.get(&client).filter(|flow| backends.is_some_and(|it| it.has_endpoint(flow.endpoint)))
        {
            flow.link.is_used.store(true, Ordering::Relaxed);
            // This bypasses tokio, which treats a new socket as not writable until it has polled it.
            return socket2::SockRef::from(&flow.link.socket).send(datagram).map(drop);
        }
        self.flows.pop(&client);
        self.start_flow(client, backends.ok_or(io::ErrorKind::NotFound)?, datagram)
    }

    fn start_flow(
        &mut self,
        client: SocketAddr,
        backends: &WeightedBackends,
        datagram: &[u8],
    ) -> io::Result<()> {
        let backend = backends.choose(rand::random()).ok_or(io::ErrorKind::NotFound)?;
        let endpoint = *backend.endpoints.choose(&mut rand::rng()).ok_or(io::ErrorKind::NotFound)?;
        let slot = self.take_slot(&backend.namespace);
        let socket = std::net::UdpSocket::bind((IpFamily::of(endpoint.ip()).unspecified(), 0))?;
        socket.connect(endpoint)?;
        socket.send(datagram)?;
        let link = Arc::new(EndpointLink { socket: register(socket)?, is_used: AtomicBool::new(true) });
        let replies = tokio::spawn(Arc::clone(&link).return_replies(Arc::clone(&self.socket), client));
        self.flows
            .put(client, DatagramFlow { endpoint, link, slot, _replies: AbortOnDropHandle::new(replies) });
        Ok(())
    }

    /// Makes room for a new flow. If there is none, the least recently used flow ends and passes on its slot.
    fn take_slot(&mut self, namespace: &str) -> Option<SharePermit> {
        if self.flows.len() < RESERVED_FLOWS {
            return None;
        }
        if self.flows.len() < MAX_FLOWS_PER_PORT
            && let Ok(slot) = self.slots.try_take(namespace, 1)
        {
            return Some(slot);
        }
        let (_, oldest) = self.flows.pop_lru()?;
        oldest.slot
    }

    fn end_idle_flows(&mut self) {
        let idle = self.flows.iter().filter(|(_, flow)| !flow.link.is_used.swap(false, Ordering::Relaxed));
        for client in Vec::from_iter(idle.map(|(client, _)| *client)) {
            self.flows.pop(&client);
        }
    }
}

impl EndpointLink {
    async fn return_replies(self: Arc<Self>, listener: Arc<UdpSocket>, client: SocketAddr) {
        while self.socket.readable().await.is_ok() {
            tokio::task::consume_budget().await;
            // The buffer is allocated only now, so that an idle flow has none.
            let mut buffer = Vec::with_capacity(MAX_DATAGRAM_BYTES);
            if self
                .socket
                .try_recv_buf(&mut buffer)
                .and_then(|_| listener.try_send_to(&buffer, client))
                .is_ok()
            {
                self.is_used.store(true, Ordering::Relaxed);
            }
        }
    }
}

fn register(socket: std::net::UdpSocket) -> io::Result<UdpSocket> {
    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}
