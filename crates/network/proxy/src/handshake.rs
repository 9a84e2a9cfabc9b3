//! Holds a client's handshake until an endpoint has accepted, so that `connect` fails where it would fail without
//! a proxy: the pod does not listen yet, or a policy forbids the connection.
//!
//! ```text
//!   SYN ─► logged and dropped ─► connect to an endpoint ─┬─► the SYN is sent again ─► the listener accepts
//!                                                        └─► reset
//! ```
//!
//! For a moment after a success, the same client reaches the same address without this detour, so a busy client seldom
//! pays for it. Clients from outside never take it, or a forged SYN would open a connection to a pod.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::RecvError;
use xebec_netlink::PacketLog;
use xebec_service_routes::Protocol;
use xebec_shares::{SharedLimit, TenantShare};

use crate::connection::UpstreamConnection;
use crate::forward::Forwarder;
use crate::raw_packets::{RawSender, SynPacket};
use crate::tenants::ClientTenant;

/// The most handshakes that are held at a time. Clients beyond their tenant's share are accepted at once.
const MAX_HELD: usize = 1024;
/// How long an endpoint's connection waits for the rest of the client's handshake.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(3);
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// The client, and the address that it connects to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ConnectionKey {
    pub(crate) client: SocketAddr,
    pub(crate) destination: SocketAddr,
}

/// The connections to endpoints whose clients are not accepted yet.
#[derive(Default)]
pub(crate) struct HeldHandshakes(Mutex<HashMap<ConnectionKey, HeldHandshake>>);

pub(crate) struct HeldHandshake {
    /// The connection to the endpoint. It is a stream of `std`, because any worker may accept the client.
    upstream: oneshot::Receiver<Option<UpstreamConnection<std::net::TcpStream>>>,
    /// Keeps [`hold`] waiting for the client, until it is dropped.
    _waiting: oneshot::Sender<()>,
}

impl HeldHandshake {
    /// Waits for the connection to an endpoint. `None` if none has accepted.
    /// Fails if the worker that was connecting has stopped for a successor.
    pub(crate) async fn upstream(self) -> Result<Option<UpstreamConnection>, RecvError> {
        let Some(UpstreamConnection { stream, backend }) = self.upstream.await? else { return Ok(None) };
        Ok(TcpStream::from_std(stream).ok().map(|stream| UpstreamConnection { stream, backend }))
    }
}

impl HeldHandshakes {
    pub(crate) fn take(&self, key: ConnectionKey) -> Option<HeldHandshake> {
        self.lock().remove(&key)
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<ConnectionKey, HeldHandshake>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Answers the SYNs of the log. It and its tasks end with their runtime.
pub(crate) async fn run(log: PacketLog, sender: Arc<RawSender>, forwarder: Arc<Forwarder>) {
    let limit = SharedLimit::new("held handshakes", MAX_HELD, TenantShare::ThreeQuarters);
    loop {
        let packets = match log.receive().await {
            Ok(packets) => packets,
            Err(error) => {
                tracing::warn!(%error, "cannot receive handshakes; retrying");
                tokio::time::sleep(ERROR_PAUSE).await;
                continue;
            }
        };
        for packet in packets {
            let Some(syn) = SynPacket::parse(&packet.bytes) else { continue };
            if !packet.is_from_input {
                // It is not held: the kernel has refused it before it came that far.
                forwarder.count_unserved(syn.client.ip(), syn.destination);
                continue;
            }
            let tenant = forwarder.tenant(Protocol::Tcp, syn.client.ip(), syn.destination);
            let syn = UnansweredSyn { packet: Some(syn), sender: sender.clone() };
            let Ok(permit) = limit.try_take(&tenant.name, 1) else { continue };
            let forwarder = forwarder.clone();
            tokio::spawn(async move {
                hold(syn, tenant, &forwarder).await;
                drop(permit);
            });
        }
    }
}

/// A SYN that is held. Dropping it passes the packet on to the listener, also when the workers stop for a successor.
struct UnansweredSyn {
    packet: Option<SynPacket>,
    sender: Arc<RawSender>,
}

impl Drop for UnansweredSyn {
    fn drop(&mut self) {
        if let Some(packet) = &self.packet {
            log_failure(self.sender.pass_on(packet));
        }
    }
}

/// Connects to an endpoint, and then passes the SYN on or refuses it.
async fn hold(mut syn: UnansweredSyn, tenant: ClientTenant, forwarder: &Forwarder) {
    let Some(SynPacket { client, destination, .. }) = syn.packet else { return };
    if forwarder.routes().health_report(destination).is_some() {
        return;
    }
    let held = &forwarder.handshakes;
    let key = ConnectionKey { client, destination };
    let (connected, upstream) = oneshot::channel();
    let (_waiting, taken) = oneshot::channel();
    match held.lock().entry(key) {
        Entry::Occupied(_) => {
            // This SYN repeats one that is still held, so it is discarded.
            syn.packet = None;
            return;
        }
        Entry::Vacant(entry) => entry.insert(HeldHandshake { upstream, _waiting }),
    };
    let upstream = match forwarder.shares.admit(tenant) {
        // The worker that accepts the client takes a permit of its own.
        Ok(_while_connecting) => forwarder.connect(client.ip(), destination).await,
        Err(_) => None,
    };
    let upstream = upstream.and_then(|UpstreamConnection { stream, backend }| {
        Some(UpstreamConnection { stream: stream.into_std().ok()?, backend })
    });
    let is_refused = upstream.is_none();
    // Sending fails only while the workers stop.
    let _ = connected.send(upstream);
    if is_refused {
        held.take(key);
        if let Some(packet) = syn.packet.take() {
            log_failure(syn.sender.refuse(&packet));
        }
        return;
    }
    if !held.lock().contains_key(&key) {
        // The client is accepted already, because a repetition of its SYN has passed meanwhile.
        syn.packet = None;
    }
    drop(syn);
    if tokio::time::timeout(ACCEPT_TIMEOUT, taken).await.is_err() {
        held.take(key);
    }
}

/// Logs an answer that could not be sent. It needs no retry, because the client repeats its SYN.
fn log_failure(sent: std::io::Result<()>) {
    if let Err(error) = sent {
        tracing::debug!(%error, "cannot answer a handshake");
    }
}
