//! Carries out the restores that PersistentVolumes ask for. See [`xebec_volume_records::volume_restore`].

mod group;
mod newest_copy;
mod placement;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_backup_rules::choice::{ChoiceError, ChosenBackup};
use xebec_controllers::EventType;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::storage::capacity_bytes;
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{FindDataRequest, JobStep, RestoreTask, StepOutcome};
use xebec_rpc::v1::VolumeBackup;
use xebec_volume_backup::{JobEvent, RunningJob, StorageAccess};
use xebec_volume_records::local_disk::FolderContent;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{RESTORE, RestoreOrder, RestorePhase};

use self::newest_copy::{FolderSurvey, SearchOutcome};
use crate::backups::catalog::TargetBackups;
use crate::backups::survey::{BoundClaim, describe_data, find_claim_data, find_node};
use crate::backups::target::{BackupTarget, node_error};
use crate::leader::LeaderTerm;
use crate::leader::volume_tasks::{MAX_ERROR_BYTES, VolumeWriter, pods_using, run_for_each};
use crate::master::MasterContext;

const COMPONENT: &str = "volume-restores";
const PARALLEL_COPIES: usize = 4;
/// With delays that double from a second on, they outlast the restart of an agent or a master.
const MAX_ATTEMPTS: u32 = 7;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10 * 60));
/// An empty volume waits for a node for as long as it takes.
const NODE_POLL_INTERVAL: Duration = Duration::from_secs(2);
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const SKIPPED_STEP: &str = "the node has skipped a step of the restore";
const CANCELED: &str = "the restore was canceled";

pub(crate) fn new_order_id() -> String {
    format!("{:08x}", rand::random::<u32>())
}

/// Fails for a backup that a volume cannot hold.
pub(crate) fn check_fit(backup: &VolumeBackup, volume: &Object) -> Result<()> {
    let is_block = FolderContent::from_volume(volume) == Some(FolderContent::RawImage);
    let mode = if backup.is_block { "Block" } else { "Filesystem" };
    ensure!(backup.is_block == is_block, "the backup needs a claim with the volumeMode {mode}");
    ensure!(
        !is_block || i128::from(backup.size_bytes) <= capacity_bytes(volume),
        "the backup has {} MiB: request at least that much",
        backup.size_bytes.div_ceil(1 << 20)
    );
    Ok(())
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RestoreRequest {
    volume: String,
    uid: String,
    order_id: String,
}

impl RestoreRequest {
    fn from_volume(volume: &Object) -> Option<Self> {
        let order_id = RestoreOrder::find_active(volume)?.id;
        Some(Self { volume: volume.name().to_owned(), uid: volume.uid().to_owned(), order_id })
    }
}

/// Runs until the term ends.
pub(crate) async fn run(term: LeaderTerm, master: Arc<MasterContext>) {
    let writer = VolumeWriter { term: term.clone(), component: COMPONENT };
    let slots = Arc::new(Semaphore::new(PARALLEL_COPIES));
    let survey = Arc::new(FolderSurvey::default());
    let start = |request| {
        let (writer, master, slots, survey) = (writer.clone(), master.clone(), slots.clone(), survey.clone());
        VolumeRestore { writer, master, request, slots, survey }.run()
    };
    run_for_each(&term, RESTORE, RestoreRequest::from_volume, start).await;
}

struct VolumeRestore {
    writer: VolumeWriter,
    master: Arc<MasterContext>,
    request: RestoreRequest,
    slots: Arc<Semaphore>,
    survey: Arc<FolderSurvey>,
}

impl VolumeRestore {
    async fn run(self) {
        let mut attempts = 0;
        loop {
            let Err(error) = Box::pin(self.attempt()).await else { return };
            let Ok((volume, order)) = self.read_order() else { return };
            let never_gives_up = !order.can_go_back();
            let lacks_node =
                error.downcast_ref().is_some_and(|it: &ApiError| it.reason == Reason::ServiceUnavailable);
            // The next attempt asks the node, and counts if the copy is not in place.
            let only_waits = never_gives_up && lacks_node || order.phase == RestorePhase::Replacing;
            attempts += u32::from(!only_waits);
            let error = shorten(format!("{error:#}"), MAX_ERROR_BYTES);
            let group = self.read_group(&order);
            let gives_up = !never_gives_up
                && (attempts >= MAX_ATTEMPTS || group.find_failure().is_some())
                && self.fail_group(&group, &error).await.is_ok();
            let phase = match order.phase {
                RestorePhase::Checking | RestorePhase::Replacing => order.phase,
                _ if gives_up => RestorePhase::Failed,
                _ => RestorePhase::Copying,
            };
            // After the restore of a cluster, it is usual that a node takes a moment to connect.
            let is_usual = phase == RestorePhase::Checking && lacks_node;
            if error != order.error && !is_usual || phase == RestorePhase::Failed {
                tracing::warn!(volume = volume.name(), error, ?phase, "failed to restore a volume");
                self.record(
                    &volume,
                    EventType::Warning,
                    "RestoreFailed",
                    format!("Cannot restore it: {error}"),
                )
                .await;
            }
            // This opens the volume to its pods again. If it fails, the next attempt writes it too.
            let reported = self.edit_order(|order| {
                order.phase = phase;
                order.is_copied = false;
                order.error.clone_from(&error);
            });
            if reported.await.is_ok() && phase == RestorePhase::Failed {
                return;
            }
            sleep(if only_waits { NODE_POLL_INTERVAL } else { BACKOFF.wait_after(attempts) }).await;
        }
    }

    async fn attempt(&self) -> Result<()> {
        self.edit_order(|order| {
            order.cluster_id = Some(self.master.cluster_id.clone());
            order.is_copied = false;
        })
        .await?;
        let (volume, order) = self.read_order()?;
        if order.is_in_place {
            return self.end_with_group().await;
        }
        if order.phase == RestorePhase::Replacing {
            return self.settle_replacement(&volume, &order).await;
        }
        if order.phase == RestorePhase::Checking {
            if Box::pin(self.search_data(&volume, &order)).await? == SearchOutcome::Settled {
                return self.commit().await;
            }
            self.edit_order(|order| {
                order.phase = RestorePhase::Copying;
                order.is_empty = true;
            })
            .await?;
        }
        let volume = self.place_volume().await?;
        let node = folder_node(&volume).context("only volumes of the built-in classes are restored")?;
        // Before the target is asked, so that waiting for a node costs nothing there.
        self.writer.api().outbound().node_channel(node).await?;
        let slot = self.slots.acquire().await?;
        let target = BackupTarget::load(&self.master)?;
        let backups = TargetBackups::list(&self.master, &target).await?;
        let chosen = self.choose_backup(&backups, &volume, &order)?;
        let backup = backups.describe(chosen.backup);
        check_fit(&backup, &volume)?;

        let task = RestoreTask {
            volume: volume.name().to_owned(),
            order_id: order.id,
            backup: Some(backup.clone()),
        };
        let job = target.start_on_node(&self.master, node, Task::Restore(task), StorageAccess::Read).await?;
        self.follow(job, slot, node, backup.size_bytes).await?;
        tracing::info!(volume = volume.name(), backup.id, "restored a volume");
        let mut message =
            format!("The claim has the data of backup {:.8}, which began at {:.19}Z", backup.id, backup.time);
        let mut kind = EventType::Normal;
        if !backup.inconsistency.is_empty() {
            message = format!("{message}, and is not that of one instant: {}", backup.inconsistency);
            kind = EventType::Warning;
        }
        if let Some(newer) = chosen.passed_over {
            message =
                format!("{message}. The newer backup {:.8} is damaged, or not that of one instant", newer.id);
            kind = EventType::Warning;
        }
        self.record(&volume, kind, "Restored", message).await;
        self.end_with_group().await
    }

    fn choose_backup<'a>(
        &self,
        backups: &'a TargetBackups,
        volume: &Object,
        order: &RestoreOrder,
    ) -> Result<ChosenBackup<'a>, ChoiceError> {
        let state = self.writer.api().state();
        let own = describe_data(&state, volume);
        backups.listing.choose(&order.backup, &own, |name| find_claim_data(&state, &own.name.namespace, name))
    }

    async fn end_with_group(&self) -> Result<()> {
        self.wait_for_replacements().await?;
        self.commit().await
    }

    /// After an attempt that has ended while the node replaced the folder. Fails unless the copy is in place.
    async fn settle_replacement(&self, volume: &Object, order: &RestoreOrder) -> Result<()> {
        let is_restored = self.ask_node(folder_node(volume).unwrap_or_default(), volume, order).await?;
        if is_restored == Some(true) {
            let message = "The claim has the data of its backup".to_owned();
            self.record(volume, EventType::Normal, "Restored", message).await;
            return self.end_with_group().await;
        }
        self.edit_order(|order| {
            order.phase = RestorePhase::Copying;
            order.is_empty |= is_restored.is_none();
        })
        .await?;
        let cause = if order.error.is_empty() { "the leader has changed" } else { order.error.as_str() };
        bail!("the copy was not put in place: {cause}")
    }

    /// Asks a node what an order is unsure of. A Node that exists may come back with newer data than any backup has.
    /// `None` if the Node is gone.
    async fn ask_node(&self, node: &str, volume: &Object, order: &RestoreOrder) -> Result<Option<bool>> {
        if find_node(&self.writer.api().state(), node).is_none() {
            return Ok(None);
        }
        let channel = self.writer.api().outbound().node_channel(node).await.with_context(|| {
            format!("node {node} may still have the data: start it, or delete the Node if its disk is lost")
        })?;
        let order_id = if order.phase == RestorePhase::Replacing { order.id.clone() } else { String::new() };
        let request = FindDataRequest { volume: volume.name().to_owned(), order_id };
        let answer =
            FoldersClient::new(channel).find_data(request).await.map_err(|it| node_error(node, &it))?;
        Ok(Some(answer.into_inner().is_present))
    }

    /// Gives an empty volume the node that it is to be on, and that node's folder.
    async fn place_volume(&self) -> Result<Object> {
        let (volume, order) = self.read_order()?;
        if !order.is_empty {
            return Ok(volume);
        }
        let state = self.writer.api().state();
        let Some(place) = placement::find_new_place(&state, &volume, order.node.as_deref())? else {
            return Ok(volume);
        };
        // Only an order that names the node lets the API take the change.
        let ordered = self.edit_order(|order| order.node = Some(place.node.clone())).await?;
        let placed = self.writer.update(place.apply_to(&ordered)).await?;
        let earlier_node = folder_node(&volume).unwrap_or_default();
        tracing::info!(volume = volume.name(), earlier_node, place.node, "placed a lost volume anew");
        if earlier_node != place.node {
            self.writer.evict(&pods_using(&self.writer.api().state(), earlier_node, &volume)).await;
        }
        Ok(placed)
    }

    async fn follow(
        &self,
        mut job: RunningJob,
        slot: SemaphorePermit<'_>,
        node: &str,
        total_bytes: u64,
    ) -> Result<()> {
        let mut reported_at = Instant::now();
        loop {
            match job.next_event().await? {
                JobEvent::Progress(copied_bytes) if reported_at.elapsed() >= REPORT_INTERVAL => {
                    self.edit_order(|order| {
                        order.copied_bytes = copied_bytes;
                        order.total_bytes = total_bytes;
                        order.error.clear();
                    })
                    .await?;
                    reported_at = Instant::now();
                }
                JobEvent::Progress(_) => {}
                JobEvent::Step(step) => {
                    break ensure!(step == JobStep::CloseVolume, "a restore has no step {step:?}");
                }
                JobEvent::Done(_) => return Ok(()),
            }
        }
        // A budget may hold the pods for days.
        drop(slot);
        tokio::select! {
            biased;
            waited = self.wait_for_copies() => waited?,
            event = job.next_event() => return event.and_then(|_| bail!(SKIPPED_STEP)),
        }
        let closed = self
            .edit_order(|order| {
                order.phase = RestorePhase::Stopping;
                order.error.clear();
            })
            .await?;
        // The pods of an empty volume have waited for it, and go on.
        let is_empty = self.read_order()?.1.is_empty;
        let pods = if is_empty { Vec::new() } else { pods_using(&self.writer.api().state(), node, &closed) };
        let subject = self.find_claim(&closed).unwrap_or(closed);
        job.finish_step(StepOutcome::default()).await;
        let event = tokio::select! {
            event = job.next_event() => event?,
            never = self.writer.keep_evicting(&pods, &subject, "RestoreWaits") => match never {},
        };
        ensure!(matches!(event, JobEvent::Step(JobStep::ReplaceVolume)), SKIPPED_STEP);
        self.edit_order(|order| order.phase = RestorePhase::Replacing).await?;
        job.finish_step(StepOutcome::default()).await;
        job.finish().await.map(drop)
    }

    /// The data is on the node now, as far as this cluster knows.
    async fn commit(&self) -> Result<()> {
        let (volume, _) = self.read_order()?;
        let commit = |volume: &mut Object| {
            self.find_order(volume)?;
            ANNOTATIONS.remove_key(volume, RESTORE);
            let mut status = BackupStatus::from_volume(volume);
            if let Some(last) = &mut status.last {
                last.cluster_id.clone_from(&self.master.cluster_id);
                status.set(volume);
            }
            Ok(())
        };
        self.writer.edit(&volume, commit).await.map(drop)
    }

    fn read_order(&self) -> Result<(Object, RestoreOrder)> {
        let volume = self.writer.read(&self.request.volume).context(CANCELED)?;
        let order = self.find_order(&volume)?;
        Ok((volume, order))
    }

    fn find_order(&self, volume: &Object) -> Result<RestoreOrder> {
        ensure!(RestoreRequest::from_volume(volume).as_ref() == Some(&self.request), CANCELED);
        RestoreOrder::find_active(volume).context(CANCELED)
    }

    async fn edit_order(&self, change: impl Fn(&mut RestoreOrder)) -> Result<Object> {
        let (volume, _) = self.read_order()?;
        let edit = |volume: &mut Object| {
            let mut order = self.find_order(volume)?;
            change(&mut order);
            order.set(volume);
            Ok(())
        };
        self.writer.edit(&volume, edit).await
    }

    fn find_claim(&self, volume: &Object) -> Option<Object> {
        let state = self.writer.api().state();
        Some(BoundClaim::find(&state, claim_ref::NAMESPACE.get(volume), claim_ref::NAME.get(volume))?.claim)
    }

    /// On the claim, because a tenant does not see the events of volumes.
    async fn record(&self, volume: &Object, kind: EventType, reason: &str, message: String) {
        self.writer.record(self.find_claim(volume).as_ref().unwrap_or(volume), kind, reason, message).await;
    }
}
