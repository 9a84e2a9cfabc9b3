//! The sessions of nodes that are connected to this master: the last heartbeat of each, and tunnels to
//! their agents.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tonic::Status;
use xebec_rpc::v1;
use xebec_transport::tunnel;

/// The length of the queue of messages to an agent.
const MAX_QUEUED_MESSAGES: usize = 64;
/// How long an agent may take to open a tunnel.
const TUNNEL_OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// A session that is silent for longer is not used, unless the pace of heartbeats allows for it.
const MAX_SILENCE: Duration = Duration::from_secs(4);

/// The messages to an agent.
pub(crate) type SessionReceiver = mpsc::Receiver<Result<v1::SessionDown, Status>>;

/// All sessions with this master.
#[derive(Default)]
pub(crate) struct NodeSessions {
    nodes: Mutex<HashMap<String, NodeSession>>,
    pending_tunnels: Mutex<HashMap<String, oneshot::Sender<DuplexStream>>>,
}

struct NodeSession {
    id: u64,
    last_heartbeat: Instant,
    outbound: mpsc::Sender<Result<v1::SessionDown, Status>>,
}

/// A requested tunnel. Dropping it cancels the request.
struct PendingTunnel<'a> {
    sessions: &'a NodeSessions,
    tunnel_id: String,
}

impl Drop for PendingTunnel<'_> {
    fn drop(&mut self) {
        self.sessions.pending_tunnels().remove(&self.tunnel_id);
    }
}

impl NodeSessions {
    /// Opens a session for a node. It replaces an older one.
    pub(crate) fn open(&self, node: &str, id: u64) -> SessionReceiver {
        let (outbound, receiver) = mpsc::channel(MAX_QUEUED_MESSAGES);
        self.nodes().insert(node.to_owned(), NodeSession { id, last_heartbeat: Instant::now(), outbound });
        receiver
    }

    /// Records a heartbeat of a session.
    pub(crate) fn record_heartbeat(&self, node: &str, id: u64) {
        if let Some(session) = self.nodes().get_mut(node).filter(|session| session.id == id) {
            session.last_heartbeat = Instant::now();
        }
    }

    /// Tells an agent why its session ends.
    pub(crate) fn fail(&self, node: &str, id: u64, status: Status) {
        if let Some(session) = self.nodes().get(node).filter(|session| session.id == id) {
            // If the queue is full, the agent hears it in its next session.
            let _ = session.outbound.try_send(Err(status));
        }
    }

    /// Closes a session, unless a newer one has replaced it.
    pub(crate) fn close(&self, node: &str, id: u64) {
        let mut nodes = self.nodes();
        if nodes.get(node).is_some_and(|session| session.id == id) {
            nodes.remove(node);
        }
    }

    /// Sends the current list of masters and the CAs to every agent.
    pub(crate) fn announce_masters(&self, outgoing: &v1::SessionDown) {
        for session in self.nodes().values() {
            // If an agent's queue is full, it receives the next announcement.
            let _ = session.outbound.try_send(Ok(outgoing.clone()));
        }
    }

    /// The age of each node's last heartbeat.
    #[must_use]
    pub(crate) fn heartbeat_ages(&self) -> BTreeMap<String, Duration> {
        self.nodes().iter().map(|(node, session)| (node.clone(), session.last_heartbeat.elapsed())).collect()
    }

    /// Opens a tunnel to a node. `None` if the node has no session here, or a silent one: its agent
    /// may have moved to another master while the old connection is still open.
    ///
    /// # Errors
    /// If the agent did not open the tunnel in time.
    pub(crate) async fn dial(&self, node: &str, allowance: Duration) -> Option<Result<DuplexStream, String>> {
        let max_silence = MAX_SILENCE + allowance;
        let outbound = {
            let nodes = self.nodes();
            nodes.get(node).filter(|session| session.last_heartbeat.elapsed() < max_silence)?.outbound.clone()
        };
        let tunnel_id = uuid::Uuid::new_v4().to_string();
        let (opened, waiting) = oneshot::channel();
        self.pending_tunnels().insert(tunnel_id.clone(), opened);
        // Removes the request even if the caller is canceled.
        let _opening = PendingTunnel { sessions: self, tunnel_id: tunnel_id.clone() };
        let open = v1::OpenTunnel { tunnel_id };
        let outgoing = v1::SessionDown { message: Some(v1::session_down::Message::OpenTunnel(open)) };
        let outcome = async {
            outbound
                .send(Ok(outgoing))
                .await
                .map_err(|_| format!("the session of node {node} just ended"))?;
            waiting.await.map_err(|_| "the tunnel request was canceled".to_owned())
        };
        let outcome = tokio::time::timeout(TUNNEL_OPEN_TIMEOUT, outcome).await;
        Some(
            outcome.unwrap_or_else(|_| {
                Err(format!("node {node} did not answer within {TUNNEL_OPEN_TIMEOUT:?}"))
            }),
        )
    }

    /// Connects the agent's end of a requested tunnel.
    ///
    /// # Errors
    /// If the request was canceled.
    pub(crate) fn accept_tunnel(
        &self,
        tunnel_id: &str,
        frames: BoxStream<'static, Result<v1::TunnelFrame, Status>>,
    ) -> Result<BoxStream<'static, Result<v1::TunnelFrame, Status>>, Status> {
        let waiting = self.pending_tunnels().remove(tunnel_id);
        let waiting = waiting.ok_or_else(|| Status::not_found("no pending request for this tunnel"))?;
        let (bridge_end, caller_end) = tokio::io::duplex(tunnel::BUFFER_BYTES);
        waiting.send(caller_end).map_err(|_| Status::cancelled("the tunnel request was canceled"))?;
        let incoming = frames.map(|frame| frame.map(|frame| frame.data));
        let outgoing = bridge_tunnel(bridge_end, incoming.boxed());
        Ok(outgoing.map(|data| Ok(v1::TunnelFrame { tunnel_id: String::new(), data })).boxed())
    }

    fn nodes(&self) -> MutexGuard<'_, HashMap<String, NodeSession>> {
        self.nodes.lock().expect("lock is not poisoned")
    }

    fn pending_tunnels(&self) -> MutexGuard<'_, HashMap<String, oneshot::Sender<DuplexStream>>> {
        self.pending_tunnels.lock().expect("lock is not poisoned")
    }
}

/// Connects a duplex stream with two streams of frames. The inbound task ends when either side
/// closes.
pub(crate) fn bridge_tunnel(
    stream: DuplexStream,
    mut incoming: BoxStream<'static, Result<bytes::Bytes, Status>>,
) -> BoxStream<'static, bytes::Bytes> {
    let (reader, mut writer) = tokio::io::split(stream);
    tokio::spawn(async move {
        while let Some(Ok(data)) = incoming.next().await {
            if writer.write_all(&data).await.is_err() {
                return;
            }
        }
        // The other end has closed. The reader sees the end of the stream.
        let _ = writer.shutdown().await;
    });
    tunnel::read_frames(reader).boxed()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::{FutureExt, StreamExt};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio_stream::wrappers::ReceiverStream;

    use super::*;

    /// The tunnel id in the next message to the agent.
    async fn next_tunnel_id(outbound: &mut SessionReceiver) -> String {
        let outgoing = outbound.recv().await.expect("message is queued").expect("no error");
        match outgoing.message {
            Some(v1::session_down::Message::OpenTunnel(open)) => open.tunnel_id,
            other => panic!("expected OpenTunnel, got {other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn newer_session_replaces_the_older() {
        let sessions = NodeSessions::default();
        let mut first = sessions.open("n1", 1);
        tokio::time::advance(Duration::from_secs(3)).await;
        let _second = sessions.open("n1", 2);
        assert!(first.recv().await.is_none(), "the older stream ends");
        sessions.close("n1", 1);
        tokio::time::advance(Duration::from_secs(2)).await;
        // Heartbeats of the older session are ignored.
        sessions.record_heartbeat("n1", 1);
        let age = |sessions: &NodeSessions| sessions.heartbeat_ages().get("n1").map(Duration::as_secs);
        assert_eq!(age(&sessions), Some(2));
        sessions.record_heartbeat("n1", 2);
        assert_eq!(age(&sessions), Some(0));
        sessions.close("n1", 2);
        assert_eq!(age(&sessions), None);
    }

    #[tokio::test(start_paused = true)]
    async fn dialing_fails_fast_without_a_live_session() {
        let sessions = NodeSessions::default();
        assert!(sessions.dial("n1", Duration::ZERO).await.is_none());
        let mut outbound = sessions.open("n1", 1);
        let (outcome, id) = tokio::join!(sessions.dial("n1", Duration::ZERO), next_tunnel_id(&mut outbound));
        let why = outcome.expect("session exists").expect_err("nobody opened the tunnel");
        assert_eq!(why, "node n1 did not answer within 5s");
        assert!(sessions.pending_tunnels().is_empty(), "request {id} is removed");
        drop(outbound);
        assert!(sessions.dial("n1", Duration::ZERO).await.is_none(), "a silent session is not used");
        sessions.record_heartbeat("n1", 1);
        let why = sessions
            .dial("n1", Duration::ZERO)
            .await
            .expect("session exists")
            .expect_err("session stream is closed");
        assert_eq!(why, "the session of node n1 just ended");
    }

    #[tokio::test(start_paused = true)]
    async fn cancelled_tunnel_request_is_removed_and_a_full_queue_times_out() {
        let sessions = NodeSessions::default();
        let outbound = sessions.open("n1", 1);
        assert!(sessions.dial("n1", Duration::ZERO).now_or_never().is_none(), "the dial is pending");
        assert!(sessions.pending_tunnels().is_empty(), "the canceled request is removed");
        // The agent stops reading, so its queue fills up.
        while outbound.len() < MAX_QUEUED_MESSAGES {
            sessions.announce_masters(&v1::SessionDown::default());
        }
        let why =
            sessions.dial("n1", Duration::ZERO).await.expect("session exists").expect_err("queue is full");
        assert_eq!(why, "node n1 did not answer within 5s");
    }

    #[tokio::test]
    async fn tunnel_forwards_data_and_closes_in_both_directions() {
        let (bridge_end, caller_end) = tokio::io::duplex(tunnel::BUFFER_BYTES);
        let (into, frames) = tokio::sync::mpsc::channel::<Result<bytes::Bytes, Status>>(4);
        let mut outgoing = bridge_tunnel(bridge_end, ReceiverStream::new(frames).boxed());
        let (mut reader, mut writer) = tokio::io::split(caller_end);
        into.send(Ok("to the master".into())).await.expect("sent");
        let mut text = [0; 13];
        reader.read_exact(&mut text).await.expect("bytes");
        assert_eq!(&text, b"to the master");
        writer.write_all(b"to the node").await.expect("sent");
        assert_eq!(outgoing.next().await.expect("bytes"), "to the node");
        // More than the pipe holds: nothing is lost while the reader is slow.
        let large = vec![7; 3 * tunnel::BUFFER_BYTES];
        let (_, read) =
            tokio::join!(async { into.send(Ok(large.clone().into())).await.expect("sent") }, async {
                let mut read = vec![0; large.len()];
                reader.read_exact(&mut read).await.expect("bytes");
                read
            });
        assert_eq!(read, large);
        drop(into);
        assert_eq!(reader.read(&mut [0; 1]).await.expect("end of stream"), 0, "the node hung up");
        writer.shutdown().await.expect("closes");
        drop((reader, writer));
        assert!(outgoing.next().await.is_none(), "the master hung up");
    }

    #[tokio::test]
    async fn masters_are_announced_without_waiting_for_full_queues() {
        let sessions = NodeSessions::default();
        let _slow = sessions.open("n1", 1);
        let mut quick = sessions.open("n2", 2);
        let masters = v1::Masters { client_addresses: vec!["a:1".to_owned()], ..Default::default() };
        let announcement = v1::SessionDown { message: Some(v1::session_down::Message::Masters(masters)) };
        for _ in 0..2 * MAX_QUEUED_MESSAGES {
            sessions.announce_masters(&announcement);
            assert_eq!(quick.recv().await.expect("message is queued").expect("no error"), announcement);
        }
    }
}
