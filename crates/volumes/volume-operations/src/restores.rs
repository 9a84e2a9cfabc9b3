//! Carries out the restores that PersistentVolumes ask for. It takes the steps of [`xebec_backup_rules::restore_step`].

mod copy_job;
mod newest_copy;
mod placement;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_backup_rules::choice::{ChoiceError, ChosenBackup};
use xebec_backup_rules::restore_group::RestoreGroup;
use xebec_backup_rules::restore_step::{
    AfterFailure, CopyProgress, RestoreStep, decide_after_failure, next_step, order_after_failure,
};
use xebec_controllers::EventType;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::storage::capacity_bytes;
use xebec_node_rpc::v1::FindDataRequest;
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_rpc::v1::VolumeBackup;
use xebec_volume_records::local_disk::FolderContent;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{RESTORE, RestoreOrder, RestorePhase};

use self::newest_copy::{FolderSurvey, SearchOutcome};
use crate::backups::catalog::TargetBackups;
use crate::backups::survey::{BoundClaim, describe_data, find_claim_data, find_node};
use crate::backups::target::node_error;
use crate::master::VolumeTerm;
use crate::tasks::{MAX_ERROR_BYTES, PAUSE, VolumeWriter, pods_using, run_for_each};

const COMPONENT: &str = "volume-restores";
const PARALLEL_COPIES: usize = 4;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10 * 60));
/// An empty volume waits for a node for as long as it takes.
const NODE_POLL_INTERVAL: Duration = Duration::from_secs(2);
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
pub(crate) async fn run(term: VolumeTerm) {
    let writer = VolumeWriter { term: term.clone(), component: COMPONENT };
    let slots = Arc::new(Semaphore::new(PARALLEL_COPIES));
    let survey = Arc::new(FolderSurvey::default());
    let start = |request| {
        VolumeRestore { writer: writer.clone(), request, slots: slots.clone(), survey: survey.clone() }.run()
    };
    run_for_each(&term, RESTORE, RestoreRequest::from_volume, start).await;
}

struct VolumeRestore {
    writer: VolumeWriter,
    request: RestoreRequest,
    slots: Arc<Semaphore>,
    survey: Arc<FolderSurvey>,
}

impl VolumeRestore {
    async fn run(self) {
        let mut failures = 0;
        loop {
            let Err(error) = Box::pin(self.attempt()).await else { return };
            let Ok((volume, order)) = self.read_order() else { return };
            let lacks_node =
                error.downcast_ref().is_some_and(|it: &ApiError| it.reason == Reason::ServiceUnavailable);
            let error = shorten(format!("{error:#}"), MAX_ERROR_BYTES);
            let group = self.read_group(&order);
            let decision = decide_after_failure(&order, &group, failures + 1, lacks_node);
            let has_given_up =
                decision == AfterFailure::GiveUp && self.fail_group(&group, &error).await.is_ok();
            // After the restore of a cluster, it is usual that a node takes a moment to connect.
            let is_usual = order.phase == RestorePhase::Checking && lacks_node;
            if error != order.error && !is_usual || has_given_up {
                tracing::warn!(volume = volume.name(), error, has_given_up, "failed to restore a volume");
                self.record(
                    &volume,
                    EventType::Warning,
                    "RestoreFailed",
                    format!("Cannot restore it: {error}"),
                )
                .await;
            }
            // If the write fails, the next attempt opens the volume too.
            let report =
                |order: &mut RestoreOrder| *order = order_after_failure(order, has_given_up, error.clone());
            if self.edit_order(report).await.is_ok() && has_given_up {
                return;
            }
            if decision == AfterFailure::AwaitNode {
                sleep(NODE_POLL_INTERVAL).await;
            } else {
                failures += 1;
                sleep(BACKOFF.wait_after(failures)).await;
            }
        }
    }

    async fn attempt(&self) -> Result<()> {
        const HAS_JOB: &str = "a copy that is not in place has its job";
        self.edit_order(|order| order.cluster_id = Some(self.writer.term.master.cluster_id.clone())).await?;
        let mut progress = CopyProgress::NotStarted;
        let mut job = None;
        loop {
            let (volume, order) = self.read_order()?;
            match next_step(&order, &self.read_group(&order), progress) {
                RestoreStep::Search => {
                    if Box::pin(self.search_data(&volume, &order)).await? == SearchOutcome::Settled {
                        return self.commit().await;
                    }
                    self.edit_order(|order| {
                        order.phase = RestorePhase::Copying;
                        order.is_empty = true;
                    })
                    .await?;
                }
                RestoreStep::Copy => {
                    job = Box::pin(self.copy_backup(&order)).await?;
                    progress = if job.is_some() { CopyProgress::Whole } else { CopyProgress::InPlace };
                }
                // Others only fail an order, and then this write fails too.
                RestoreStep::Record(next) => drop(self.edit_order(|order| order.clone_from(&next)).await?),
                RestoreStep::Wait => match &mut job {
                    Some(job) => timeout(PAUSE, job.wait_for_failure()).await.map_or(Ok(()), Err)?,
                    None => sleep(PAUSE).await,
                },
                RestoreStep::StopPods => {
                    self.stop_pods(job.as_mut().expect(HAS_JOB), volume, &order).await?;
                    progress = CopyProgress::Unused;
                }
                RestoreStep::Replace => {
                    self.replace_data(job.take().expect(HAS_JOB), &volume).await?;
                    progress = CopyProgress::InPlace;
                }
                RestoreStep::AskNode => {
                    self.confirm_replacement(&volume, &order).await?;
                    progress = CopyProgress::InPlace;
                }
                RestoreStep::Commit => return self.commit().await,
                RestoreStep::Fail(cause) => bail!(cause),
            }
        }
    }

    fn read_group(&self, order: &RestoreOrder) -> RestoreGroup {
        RestoreGroup::new(&self.request.volume, order, |name| {
            RestoreOrder::from_volume(&self.writer.read(name)?)
        })
    }

    /// Gives the group up, so that this order may fail. That is refused once its first copy may be in place.
    async fn fail_group(&self, group: &RestoreGroup, cause: &str) -> Result<()> {
        let Some(first) = group.find_decider().and_then(|name| self.writer.read(name)) else { return Ok(()) };
        let fail = |volume: &mut Object| {
            let order = RestoreOrder::from_volume(volume).filter(|order| order.id == self.request.order_id);
            let order = order.context("the order of the group's first volume has changed")?;
            ensure!(order.can_go_back(), "the group's first volume is being replaced");
            order_after_failure(&order, true, cause.to_owned()).set(volume);
            Ok(())
        };
        self.writer.edit(&first, fail).await.map(drop)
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

    /// After an attempt that has ended while the node replaced the folder. Fails unless the copy is in place.
    async fn confirm_replacement(&self, volume: &Object, order: &RestoreOrder) -> Result<()> {
        let is_restored = self.ask_node(folder_node(volume).unwrap_or_default(), volume, order).await?;
        if is_restored == Some(true) {
            let message = "The claim has the data of its backup".to_owned();
            self.record(volume, EventType::Normal, "Restored", message).await;
            return Ok(());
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

    /// The data is on the node now, as far as this cluster knows.
    async fn commit(&self) -> Result<()> {
        let (volume, _) = self.read_order()?;
        let commit = |volume: &mut Object| {
            self.find_order(volume)?;
            ANNOTATIONS.remove_key(volume, RESTORE);
            let mut status = BackupStatus::from_volume(volume);
            if let Some(last) = &mut status.last {
                last.cluster_id.clone_from(&self.writer.term.master.cluster_id);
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
