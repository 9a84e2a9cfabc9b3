//! Carries out the moves that PersistentVolumes ask for. See [`xebec_volume_records::volume_move`].
//!
//! The data passes through the leader and the tunnels of both nodes. So it is authenticated and encrypted, and needs no
//! connection between the nodes. The leader stores no progress: its successor asks the target what it has.

mod attempt;
mod conversion;
mod folder_carrier;
mod move_plan;
mod replica_carrier;
mod transfer;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::sleep;
use tonic::{Code, Status};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_controllers::EventType;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_volume_records::volume_move::{MOVE_TO, MOVE_TO_CLASS, MovePhase, MoveStatus};
use xebec_volume_rules::copy_placement::PlacementError;

use crate::master::VolumeTerm;
use crate::tasks::{RunningBackups, VolumeWriter, run_for_each};

const COMPONENT: &str = "volume-moves";
const PARALLEL_COPIES: usize = 8;
/// The pauses between the attempts. Together they outlast the restart of an agent or a master.
const RETRY_SECONDS: [u64; 6] = [1, 2, 4, 8, 16, 32];
const BUSY_SECONDS: u64 = 2;

#[derive(Debug, thiserror::Error)]
enum MoveError {
    /// Another attempt would fail too.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Interrupted(String),
    /// A backup, an import or an export has the volume. None begins while a move copies, so the move waits.
    #[error("{0}")]
    Busy(String),
}

impl MoveError {
    fn on_node(node: &str, status: &Status) -> Self {
        match status.code() {
            Code::FailedPrecondition => Self::Refused(format!("node {node}: {}", status.message())),
            Code::Aborted => Self::Busy(format!("node {node}: {}", status.message())),
            _ => Self::Interrupted(format!("node {node}: {}", status.message())),
        }
    }

    fn to_status(&self, phase: MovePhase) -> MoveStatus {
        MoveStatus { phase, error: self.to_string(), ..MoveStatus::default() }
    }
}

impl From<PlacementError> for MoveError {
    fn from(error: PlacementError) -> Self {
        Self::Refused(error.to_string())
    }
}

impl From<ApiError> for MoveError {
    fn from(error: ApiError) -> Self {
        Self::Interrupted(error.message)
    }
}

/// What a volume asks for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct MoveRequest {
    volume: String,
    uid: String,
    target: String,
    /// The replicated class of the volume that takes its place.
    class: Option<String>,
}

impl MoveRequest {
    fn from_volume(volume: &Object) -> Option<Self> {
        let target = volume.annotation(MOVE_TO)?.to_owned();
        let class = volume.annotation(MOVE_TO_CLASS).map(str::to_owned);
        Some(Self { volume: volume.name().to_owned(), uid: volume.uid().to_owned(), target, class })
    }
}

/// Runs until the term ends.
pub(crate) async fn run(term: VolumeTerm, backups: RunningBackups) {
    let writer = VolumeWriter { term: term.clone(), component: COMPONENT };
    let slots = Arc::new(Semaphore::new(PARALLEL_COPIES));
    let start = |request| {
        VolumeMove { writer: writer.clone(), request, slots: slots.clone(), backups: backups.clone() }.run()
    };
    run_for_each(&term, MOVE_TO, MoveRequest::from_volume, start).await;
}

#[derive(Clone)]
struct VolumeMove {
    writer: VolumeWriter,
    request: MoveRequest,
    /// For the copies that are made while the pods run.
    slots: Arc<Semaphore>,
    backups: RunningBackups,
}

impl VolumeMove {
    async fn run(self) {
        let mut delays = RETRY_SECONDS.into_iter();
        let mut status = MoveStatus::default();
        loop {
            let Err(error) = Box::pin(self.attempt(&mut status)).await else { return };
            if error.to_string() != status.error {
                tracing::warn!(volume = self.request.volume, %error, "failed to move a volume");
            }
            let delay = match error {
                MoveError::Refused(_) => None,
                MoveError::Interrupted(_) => delays.next(),
                MoveError::Busy(_) => Some(BUSY_SECONDS),
            };
            let Some(seconds) = delay else {
                // Giving up ends the request, and with it this task.
                let _ = tokio::spawn(Box::pin(self.give_up(error))).await;
                return;
            };
            status = error.to_status(MovePhase::Copying);
            // This opens the volume to its pods again. If it fails, the next attempt writes it too.
            let _ = self.write_status(&status).await;
            sleep(Duration::from_secs(seconds)).await;
        }
    }

    /// Ends the request, and says why. If the write fails, the request stays, and the move begins anew.
    async fn give_up(self, error: MoveError) {
        let status = error.to_status(MovePhase::Failed);
        let Ok(volume) = self.write_status(&status).await else { return };
        let message = match &self.request.class {
            Some(class) => format!("The volume does not get the class {class}: {error}"),
            None => format!("The volume does not move to node {}: {error}", self.request.target),
        };
        self.writer.record(&volume, EventType::Warning, "VolumeMoveFailed", message).await;
    }

    /// The volume, if it still asks for this move.
    fn read_volume(&self) -> Result<Object, MoveError> {
        let volume = self.writer.read(&self.request.volume);
        let volume = volume.filter(|volume| MoveRequest::from_volume(volume).as_ref() == Some(&self.request));
        volume.ok_or_else(|| MoveError::Refused("the move was canceled".to_owned()))
    }

    async fn write_status(&self, status: &MoveStatus) -> Result<Object, MoveError> {
        let mut volume = self.read_volume()?;
        status.set(&mut volume);
        if status.phase == MovePhase::Failed {
            ANNOTATIONS.remove_key(&mut volume, MOVE_TO);
            ANNOTATIONS.remove_key(&mut volume, MOVE_TO_CLASS);
        }
        Ok(self.writer.update(volume).await?)
    }
}
