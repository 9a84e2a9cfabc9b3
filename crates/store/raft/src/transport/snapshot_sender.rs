//! Sends a snapshot in parts, and resumes after a broken connection.
//!
//! A state always encodes to the same parts. So the sender asks how many have arrived, and skips those.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Status;
use xebec_state::State;

use crate::proto::v1;
use crate::proto::v1::raft_client::RaftClient;
use crate::proto::v1::snapshot_chunk::Part;
use crate::transport::channels::Channel;

/// The size of a part, in bytes.
const PART_BYTES: usize = 1 << 20;
/// The slowest disk that the sender waits for after the last part.
const MIN_INSTALLED_BYTES_PER_SECOND: u64 = 2 << 20;
/// How many attempts in a row may bring no part to the receiver, and the pause before each.
const MAX_FRUITLESS_ATTEMPTS: u32 = 20;
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
const QUESTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The last entry of each snapshot that is on its way, by the transfer's id. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct SnapshotTransfers(Arc<Mutex<BTreeMap<String, u64>>>);

/// Removes a transfer from [`SnapshotTransfers`] when it is dropped.
struct TransferGuard<'a> {
    transfers: &'a SnapshotTransfers,
    id: &'a str,
}

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        self.transfers.lock().remove(self.id);
    }
}

impl SnapshotTransfers {
    /// The receivers need the entries after this one.
    pub(crate) fn oldest_index(&self) -> Option<u64> {
        self.lock().values().copied().min()
    }

    /// Returns once the receiver has installed the state.
    pub(super) async fn send(
        &self,
        mut client: RaftClient<Channel>,
        header: v1::SnapshotHeader,
        state: State,
        part_timeout: Duration,
    ) -> Result<v1::InstallSnapshotResponse, Status> {
        self.lock().insert(header.snapshot_id.clone(), header.last_log_id.map_or(0, |id| id.index));
        let _guard = TransferGuard { transfers: self, id: &header.snapshot_id };
        let mut first_part = 0;
        let mut fruitless_attempts = 0;
        loop {
            let failure = match send_parts(
                &mut client,
                v1::SnapshotHeader { first_part, ..header.clone() },
                state.clone(),
                part_timeout,
            )
            .await
            {
                Ok(response) => return Ok(response),
                Err(status) => status,
            };
            first_part = loop {
                let question = v1::SnapshotProgressRequest {
                    envelope: header.envelope.clone(),
                    snapshot_id: header.snapshot_id.clone(),
                };
                match timeout(QUESTION_TIMEOUT, client.snapshot_progress(question)).await {
                    Ok(Ok(answer)) if answer.get_ref().parts > first_part => break answer.get_ref().parts,
                    Ok(Ok(_)) => return Err(failure),
                    _ if fruitless_attempts == MAX_FRUITLESS_ATTEMPTS => return Err(failure),
                    _ => fruitless_attempts += 1,
                }
                sleep(RETRY_INTERVAL).await;
            };
            fruitless_attempts = 0;
            tracing::info!(first_part, why = failure.message(), "resuming a snapshot");
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, u64>> {
        self.0.lock().expect("lock is not poisoned")
    }
}

async fn send_parts(
    client: &mut RaftClient<Channel>,
    header: v1::SnapshotHeader,
    state: State,
    part_timeout: Duration,
) -> Result<v1::InstallSnapshotResponse, Status> {
    let install_time = Duration::from_secs(state.object_bytes() / MIN_INSTALLED_BYTES_PER_SECOND);
    let first_part = header.first_part;
    let (progress, mut progressed) = watch::channel(());
    let parts = stream::iter(state.into_snapshot(PART_BYTES)).then(move |data| {
        progress.send_replace(());
        // Encoding never waits, and Raft's heartbeats need this thread too.
        async {
            tokio::task::yield_now().await;
            Part::Data(data)
        }
    });
    let messages = stream::iter([Part::Header(header)]).chain(parts.skip(first_part as usize));
    let stalled = async {
        // The stream drops the sender after its last part.
        while let Ok(outcome) = timeout(part_timeout, progressed.changed()).await {
            if outcome.is_err() {
                return sleep(part_timeout + install_time).await;
            }
        }
    };
    tokio::select! {
        response = client.install_snapshot(messages.map(|part| v1::SnapshotChunk { part: Some(part) })) => Ok(response?.into_inner()),
        () = stalled => Err(Status::unavailable("the receiver of the snapshot makes no progress")),
    }
}
