//! Answers heartbeats while the disk is slow.
//!
//! openraft answers no heartbeat while its task waits for the disk, as for a truncation or a snapshot.
//! The leader could then miss its quorum and lose its term. When openraft takes longer than
//! [`RAFT_ANSWER_TIMEOUT`], this module acknowledges the leader instead. That is safe while the vote on
//! disk is for this leader: a follower persists a new vote before it follows anyone else.

use std::time::Duration;

use openraft::errors::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::time::timeout;

use crate::log::store::LogObserver;
use crate::node::raft_handle::RaftInstance;
use crate::types::{LogId, TypeConfig, Vote};

/// How long to wait for openraft's own answer. The leader expects one within a heartbeat interval.
const RAFT_ANSWER_TIMEOUT: Duration = Duration::from_millis(10);

/// Answers a request without entries. The request always reaches openraft as well, which resets its
/// election timeout.
pub(crate) async fn answer_heartbeat(
    raft: &RaftInstance,
    log: &LogObserver,
    request: AppendEntriesRequest<TypeConfig>,
) -> Result<AppendResult<TypeConfig>, Fatal<TypeConfig>> {
    let vote: Vote = request.vote;
    let matched: Option<LogId> = request.prev_log_id;
    let mut answer = std::pin::pin!(raft.append_entries(request));
    loop {
        match timeout(RAFT_ANSWER_TIMEOUT, &mut answer).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(RaftError::Fatal(fatal))) => return Err(fatal),
            Ok(Err(RaftError::APIError(never))) => match never {},
            Err(_) if log.is_following(&vote, matched) => return Ok(Ok(matched)),
            // The vote for this leader is not on disk yet. Until then this master does not follow
            // it.
            Err(_) => {}
        }
    }
}
