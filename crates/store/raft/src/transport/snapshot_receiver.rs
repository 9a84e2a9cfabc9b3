//! Collects the parts of a snapshot. They outlive a broken connection for a while, so that the sender can resume.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;
use xebec_state::{SnapshotError, SnapshotReader, State};

/// How long the parts of an interrupted snapshot stay in memory.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60);

/// The one snapshot that this master receives. A new one replaces it. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct SnapshotReceiver(Arc<Mutex<Option<PartialSnapshot>>>);

struct PartialSnapshot {
    id: String,
    parts: u64,
    reader: SnapshotReader,
    last_part_at: Instant,
}

impl SnapshotReceiver {
    /// Adds the part with this number. The first is 0.
    pub(super) fn add(&self, id: &str, number: u64, data: &[u8]) -> Result<(), Status> {
        let mut slot = self.lock();
        let mut partial = match number {
            0 => PartialSnapshot {
                id: id.to_owned(),
                parts: 0,
                reader: SnapshotReader::default(),
                last_part_at: Instant::now(),
            },
            _ => take(&mut slot, id, number)?,
        };
        partial.reader.add(data).map_err(data_loss)?;
        *slot = Some(PartialSnapshot { parts: number + 1, last_part_at: Instant::now(), ..partial });
        Ok(())
    }

    /// Verifies a snapshot of this many parts.
    pub(super) fn finish(&self, id: &str, parts: u64) -> Result<State, Status> {
        let reader =
            if parts == 0 { SnapshotReader::default() } else { take(&mut self.lock(), id, parts)?.reader };
        reader.finish().map_err(data_loss)
    }

    /// How many parts of a snapshot have arrived.
    pub(super) fn parts(&self, id: &str) -> u64 {
        self.lock().as_ref().filter(|partial| partial.id == id).map_or(0, |partial| partial.parts)
    }

    pub(crate) fn is_receiving(&self) -> bool {
        self.lock().is_some()
    }

    /// Frees a snapshot whose sender has given up.
    pub(crate) async fn drop_abandoned(&self) {
        let abandoned = self.lock().take_if(|partial| partial.last_part_at.elapsed() > RESUME_TIMEOUT);
        if abandoned.is_some() {
            // Freeing a large state takes longer than a heartbeat may wait. This fails only at a shutdown.
            let _ = crate::worker::run_blocking(|| drop(abandoned)).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<PartialSnapshot>> {
        self.0.lock().expect("lock is not poisoned")
    }
}

fn take(slot: &mut Option<PartialSnapshot>, id: &str, parts: u64) -> Result<PartialSnapshot, Status> {
    let partial = slot.take_if(|partial| partial.id == id && partial.parts == parts);
    partial.ok_or_else(|| Status::aborted("another transfer has taken the place of this one"))
}

#[allow(clippy::needless_pass_by_value, reason = "an argument of map_err")]
fn data_loss(error: SnapshotError) -> Status {
    Status::data_loss(error.to_string())
}
