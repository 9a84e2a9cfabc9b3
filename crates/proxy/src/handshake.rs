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
use tokio::sync::{Semaphore, oneshot};
use xebec_netlink::PacketLog;

use crate::forward::Forwarder;
use crate::raw_packets::{RawSender, SynPacket};
use crate::routes::BackendConnection;

/// Further clients are accepted at once.
const MAX_HELD: usize = 1024;
/// How long an endpoint's connection waits for the rest of the client's handshake.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(3);
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// The client, and the address that it connects to.
type ConnectionKey = (SocketAddr, SocketAddr);

/// The connections to endpoints whose clients are not accepted yet.
#[derive(Default)]
pub(crate) struct HeldHandshakes(Mutex<HashMap<ConnectionKey, HeldHandshake>>);

pub(crate) struct HeldHandshake {
    /// A stream of `std`, because any worker may accept the client.
    upstream: oneshot::Receiver<(std::net::TcpStream, BackendConnection)>,
    /// Dropping it ends the task that has connected.
    _waiting: oneshot::Sender<()>,
}

impl HeldHandshake {
    /// `None` if no endpoint has accepted.
    pub(crate) async fn upstream(self) -> Option<(TcpStream, BackendConnection)> {
        let (stream, backend) = self.upstream.await.ok()?;
        Some((TcpStream::from_std(stream).ok()?, backend))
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
    let slots = Arc::new(Semaphore::new(MAX_HELD));
    loop {
        let packets = match log.receive().await {
            Ok(packets) => packets,
            Err(error) => {
                tracing::warn!(%error, "cannot receive handshakes; retrying");
                tokio::time::sleep(ERROR_PAUSE).await;
                continue;
            }
        };
        for syn in packets.iter().filter_map(|packet| SynPacket::parse(packet)) {
            let Ok(slot) = slots.clone().try_acquire_owned() else {
                log_failure(sender.pass_on(&syn));
                continue;
            };
            let (sender, forwarder) = (sender.clone(), forwarder.clone());
            tokio::spawn(async move {
                hold(&syn, &sender, &forwarder).await;
                drop(slot);
            });
        }
    }
}

async fn hold(syn: &SynPacket, sender: &RawSender, forwarder: &Forwarder) {
    let (held, key) = (&forwarder.handshakes, (syn.client, syn.destination));
    let ((connected, upstream), (_waiting, taken)) = (oneshot::channel(), oneshot::channel());
    match held.lock().entry(key) {
        // The client has repeated its SYN.
        Entry::Occupied(_) => return,
        Entry::Vacant(entry) => entry.insert(HeldHandshake { upstream, _waiting }),
    };
    let upstream = forwarder.connect(syn.client.ip(), syn.destination).await;
    let Some(upstream) = upstream.and_then(|(stream, backend)| Some((stream.into_std().ok()?, backend)))
    else {
        held.take(key);
        return log_failure(sender.refuse(syn));
    };
    // It fails only while the workers stop.
    let _ = connected.send(upstream);
    // A repeated SYN may have passed meanwhile.
    if held.lock().contains_key(&key) {
        log_failure(sender.pass_on(syn));
    }
    if tokio::time::timeout(ACCEPT_TIMEOUT, taken).await.is_err() {
        held.take(key);
    }
}

/// The client repeats its SYN.
fn log_failure(sent: std::io::Result<()>) {
    if let Err(error) = sent {
        tracing::debug!(%error, "cannot answer a handshake");
    }
}
