//! Lets the agent itself use a built-in volume, and keeps pods from one that is being filled or moved.
//!
//! A *hold* sets a volume up as for a pod that does not exist. So its record counts wherever a pod's does, and the
//! cleanup releases it once the hold is dropped, also by the agent's death.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::UID;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};
use xebec_volume_records::local_disk::{FolderContent, is_local_disk};
use xebec_volume_records::operation::VolumeOperation;
use xebec_volume_records::replicated::is_replicated;

use super::records::VolumeLabel;
use super::request::VolumeRequest;
use super::{ExternalVolumes, local_disk};
use crate::pod::volumes::error::VolumeError;

/// Each occupies a thread for as long as its client likes.
const MAX_HOLDS: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long an import waits for the release of a pod that has just ended.
const RELEASE_PATIENCE: Duration = Duration::from_secs(5);
/// How long it waits for the first copy of a replicated volume, which may have been created a moment ago.
const OPENING_PATIENCE: Duration = Duration::from_secs(45);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HoldAccess {
    /// Pods may use the volume too.
    Shared,
    /// No pod has the volume, and none gets it.
    Exclusive,
}

pub(super) struct HeldVolumes {
    /// By the UID in the hold's record.
    by_holder: Mutex<HashMap<String, HeldVolume>>,
    limit: SharedLimit,
}

struct HeldVolume {
    volume_uid: String,
    access: HoldAccess,
    _permit: SharePermit,
}

impl Default for HeldVolumes {
    fn default() -> Self {
        let limit = SharedLimit::new("backups, imports and exports", MAX_HOLDS, TenantShare::Half);
        Self { by_holder: Mutex::default(), limit }
    }
}

impl HeldVolumes {
    pub(super) fn is_holder(&self, uid: &str) -> bool {
        self.all().contains_key(uid)
    }

    /// An exclusive hold is the only one of its volume.
    fn find_access(&self, volume_uid: &str) -> Option<HoldAccess> {
        self.all().values().find(|held| held.volume_uid == volume_uid).map(|held| held.access)
    }

    fn all(&self) -> MutexGuard<'_, HashMap<String, HeldVolume>> {
        self.by_holder.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct VolumeHold {
    volumes: Arc<ExternalVolumes>,
    uid: String,
    pub(crate) volume: Object,
    /// The folder that a pod would get, or that with the image of a raw device.
    pub(crate) files: PathBuf,
    pub(crate) raw_device: Option<PathBuf>,
}

impl VolumeHold {
    /// Refuses a raw device.
    pub(crate) fn with_files(self) -> Result<Self, VolumeError> {
        match self.raw_device {
            Some(_) => Err(VolumeError::HasNoFiles(self.volume.name().to_owned())),
            None => Ok(self),
        }
    }

    /// A pod is killed when its replicated volume leaves the node. A hold must ask before it reports a write as done.
    pub(crate) fn check_still_here(&self) -> Result<(), VolumeError> {
        let name = self.volume.name();
        let is_open = || self.volumes.replicated_devices().get(name).is_some_and(|device| device.is_open);
        if is_replicated(&self.volume) && !is_open() {
            Err(VolumeError::CopyNotOpen(name.to_owned()))
        } else {
            Ok(())
        }
    }
}

impl Drop for VolumeHold {
    fn drop(&mut self) {
        self.volumes.holds.all().remove(&self.uid);
    }
}

impl ExternalVolumes {
    /// Reads the volume again during the turn. So a set-up either ends before a move looks for pods, or sees the move.
    pub(super) async fn take_turn_if_built_in(
        &self,
        volume: &mut Object,
    ) -> Result<Option<OwnedMutexGuard<()>>, VolumeError> {
        if FolderContent::from_volume(volume).is_none() {
            return Ok(None);
        }
        let turn = self.turns.acquire(volume.uid()).await;
        let current = self.client.get(VOLUMES, "", volume.name()).await?;
        if current.uid() != volume.uid() {
            return Err(VolumeError::Replaced(volume.name().to_owned()));
        }
        if let Some(operation) = VolumeOperation::from_volume(&current).filter(VolumeOperation::closes_volume)
        {
            return Err(describe_closure(volume.name(), operation));
        }
        if self.holds.find_access(volume.uid()) == Some(HoldAccess::Exclusive) {
            return Err(VolumeError::BeingImported(volume.name().to_owned()));
        }
        *volume = current;
        Ok(Some(turn))
    }

    pub(crate) async fn hold(
        self: &Arc<Self>,
        name: &str,
        access: HoldAccess,
    ) -> Result<VolumeHold, VolumeError> {
        let mut volume = self.client.get(VOLUMES, "", name).await?;
        let folder = self.own_folder(&volume)?;
        if access == HoldAccess::Exclusive {
            // The check during the turn reports a pod that stays.
            let _ = timeout(RELEASE_PATIENCE, self.wait_until_unused(&volume)).await;
        }
        let _turn = self.take_turn_if_built_in(&mut volume).await?;
        if access == HoldAccess::Exclusive && self.is_in_use(&folder)? {
            return Err(VolumeError::InUse(name.to_owned()));
        }
        if let Some(operation @ VolumeOperation::Move { .. }) = VolumeOperation::from_volume(&volume)
            && !(access == HoldAccess::Shared && operation.allows_backup())
        {
            return Err(describe_closure(name, operation));
        }
        let permit = self.holds.limit.try_take(claim_ref::NAMESPACE.get(&volume), 1)?;
        let uid = format!("hold-{:016x}", rand::random::<u64>());
        let held = HeldVolume { volume_uid: volume.uid().to_owned(), access, _permit: permit };
        self.holds.all().insert(uid.clone(), held);
        let mut hold = VolumeHold {
            volumes: self.clone(),
            uid,
            volume: volume.clone(),
            files: PathBuf::new(),
            raw_device: None,
        };
        let mut pod = Object::default();
        UID.set(&mut pod, hold.uid.as_str());
        let request = VolumeRequest {
            pod: Arc::new(pod),
            name: "data".to_owned(),
            volume,
            claim: None,
            read_only: false,
            label: VolumeLabel::Unchanged,
        };
        request.check_node(&self.client, &self.node_name).await?;
        let deadline = Instant::now() + OPENING_PATIENCE;
        let (record, _) = loop {
            match self.set_up_on_host(&request).await {
                // Each attempt waits for the copy.
                Err(VolumeError::CopyNotOpen(_))
                    if access == HoldAccess::Exclusive && Instant::now() < deadline => {}
                outcome => break outcome?,
            }
        };
        hold.raw_device = record.is_block.then(|| record.path.clone());
        hold.files = if record.is_block { folder } else { record.path };
        Ok(hold)
    }

    /// A move would stop the pods, and then wait for the hold. No new one begins while a move copies.
    pub(crate) async fn check_not_held(&self, volume: &Object) -> Result<(), VolumeError> {
        let _turn = self.turns.acquire(volume.uid()).await;
        match self.holds.find_access(volume.uid()) {
            Some(_) => Err(VolumeError::Held(volume.name().to_owned())),
            None => Ok(()),
        }
    }

    /// Keeps further pods from the volumes, for as long as the guards live.
    pub(crate) async fn take_turns(&self, holds: &[VolumeHold]) -> Vec<OwnedMutexGuard<()>> {
        let mut turns = Vec::new();
        for uid in BTreeSet::from_iter(holds.iter().map(|hold| hold.volume.uid())) {
            turns.push(self.turns.acquire(uid).await);
        }
        turns
    }

    /// The UIDs of the pods that may write to any of the volumes.
    pub(crate) fn find_writers(&self, holds: &[VolumeHold]) -> Result<Vec<String>, VolumeError> {
        let folders =
            holds.iter().map(|hold| self.own_folder(&hold.volume)).collect::<Result<Vec<_>, _>>()?;
        let mut writers = Vec::new();
        for uid in self.records.pods()?.into_iter().filter(|uid| !self.holds.is_holder(uid)) {
            let mut records = self.records.list_pod(&uid)?.into_iter();
            if records.any(|(_, record)| !record.read_only && folders.iter().any(|it| record.uses_folder(it)))
            {
                writers.push(uid);
            }
        }
        Ok(writers)
    }

    /// Fails if the disk of the volumes is missing, or that of this one.
    pub(crate) fn check_disks(&self, volume: &Object) -> Result<(), VolumeError> {
        let folder = self.own_folder(volume)?;
        self.local_path.check_root(volume, &self.uses)?;
        self.uses.check_disk(volume, &folder, volume.uid())
    }

    /// The folder of a volume, after the checks that keep a pod from taking lost data for an empty volume.
    pub(crate) fn provide_folder(&self, volume: &Object) -> Result<PathBuf, VolumeError> {
        self.check_disks(volume)?;
        self.local_path.provide(volume, &self.uses)?;
        self.own_folder(volume)
    }

    /// The folder for a copy that gets its data from another node.
    pub(crate) fn provide_blank_folder(&self, volume: &Object) -> Result<(), VolumeError> {
        self.check_disks(volume)?;
        let folder = self.own_folder(volume)?;
        self.local_path.create(&folder, volume).map_err(VolumeError::at(&folder))
    }

    /// Returns once nothing writes to the volume. If it was closed before, that stays so.
    pub(crate) async fn wait_until_unused(&self, volume: &Object) -> Result<(), VolumeError> {
        let folder = self.own_folder(volume)?;
        loop {
            let turn = self.turns.acquire(volume.uid()).await;
            // The loop device of a replicated volume stays without a pod.
            let has_own_device = is_local_disk(volume) && !is_replicated(volume);
            let is_used =
                self.is_in_use(&folder)? || has_own_device && local_disk::is_attached(&folder).await?;
            if !is_used {
                return Ok(());
            }
            drop(turn);
            sleep(POLL_INTERVAL).await;
        }
    }

    fn own_folder(&self, volume: &Object) -> Result<PathBuf, VolumeError> {
        self.local_path.folder(volume).ok_or_else(|| VolumeError::ForeignFolder(volume.name().to_owned()))
    }

    fn is_in_use(&self, folder: &Path) -> Result<bool, VolumeError> {
        Ok(self.records.list()?.iter().any(|record| record.uses_folder(folder)))
    }
}

fn describe_closure(volume: &str, operation: VolumeOperation) -> VolumeError {
    match operation {
        VolumeOperation::Move { target, .. } => {
            VolumeError::Moving { volume: volume.to_owned(), node: target }
        }
        VolumeOperation::Restore(_) | VolumeOperation::Unreadable => {
            VolumeError::BeingRestored(volume.to_owned())
        }
    }
}
