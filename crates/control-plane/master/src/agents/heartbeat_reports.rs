//! Reports the heartbeats of this master's nodes to the leader. Reports bypass consensus, so liveness
//! costs no writes. A failed report is not retried: the next one replaces it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tonic::Status;
use xebec_host::wakeups::next_tick_at;
use xebec_raft::RaftNode;
use xebec_raft::proto::v1;
use xebec_raft::proto::v1::sessions_client::SessionsClient;

use crate::agents::heartbeat_pace::HeartbeatPace;
use crate::master::MasterContext;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Records the heartbeats locally and reports them to the leader, until the master stops.
pub(crate) async fn run(shared: Arc<MasterContext>) {
    let mut due = Instant::now();
    let mut has_reported_nodes = true;
    while shared.stop.run_until_cancelled(sleep_until(due)).await.is_some() {
        due = next_tick_at(REPORT_INTERVAL);
        follow_pace(&shared);
        shared.liveness.record_tick();
        let ages = shared.sessions.heartbeat_ages();
        shared.liveness.record_heartbeats(&ages);
        let has_nodes = !ages.is_empty();
        // One empty report is needed, or the leader would go on believing the one before it.
        if has_nodes || has_reported_nodes {
            let outcome = report_to_leader(&shared.node, ages).await;
            has_reported_nodes = has_nodes || outcome.is_err();
            if let Err(error) = outcome {
                tracing::debug!(%error, "failed to report node heartbeats to the leader");
            }
        }
    }
}

fn follow_pace(shared: &MasterContext) {
    let pace = HeartbeatPace::current(&shared.node);
    shared.liveness.follow_pace(pace);
    let ping_seconds = pace.ping_seconds(shared.node.members().len(), shared.node.state().count("nodes"));
    shared.api.settings().ping_seconds.store(ping_seconds, Ordering::Relaxed);
}

/// Sends the age of each node's last heartbeat. Does nothing on the leader, or if there is none.
async fn report_to_leader(raft: &RaftNode, ages: BTreeMap<String, Duration>) -> Result<(), Status> {
    let Some((leader_id, leader)) = raft.remote_leader() else { return Ok(()) };
    let nodes = ages.into_iter().map(|(node_name, age)| v1::report_sessions_request::Seen {
        node_name,
        age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX),
    });
    let request = v1::ReportSessionsRequest { envelope: raft.envelope(leader_id), nodes: nodes.collect() };
    let channel =
        raft.peer_channel(leader_id, &leader).map_err(|error| Status::unavailable(error.to_string()))?;
    match tokio::time::timeout(REPORT_TIMEOUT, SessionsClient::new(channel).report_sessions(request)).await {
        Ok(response) => response.map(drop),
        Err(_) => Err(Status::deadline_exceeded(format!("no response within {REPORT_TIMEOUT:?}"))),
    }
}
