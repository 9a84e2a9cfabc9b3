//! Writes volume contents through the root of a pod's sandbox, where secret volumes are mounted in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use xebec_model::{Volume, volume};
use xebec_runtime::Runtime;

use super::bounded_files::{BoundedFiles, stored_bytes};
use super::error::VolumeError;
use super::mounts::nested_mount_points;
use super::{atomic_writer, fs_group, secret_memory, visible_files};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::node::system_pods::is_system_pod;
use crate::pod::model::BoundPod;
use crate::pod::resize::totals::PodTotals;

/// The files that a volume got last.
struct WrittenVolume {
    hash: Option<u64>,
    stored_bytes: usize,
}

/// By the pod's UID and the volume's name.
type WrittenVolumes = BTreeMap<String, BTreeMap<String, WrittenVolume>>;

/// Writes the volumes whose contents come from the API.
pub(super) struct SandboxWriter {
    data_dir: DataDir,
    runtime: Arc<dyn Runtime>,
    clock: Clock,
    hasher: RandomState,
    /// Its lock also prevents a start and a refresh from writing the same volume at once.
    written: Mutex<WrittenVolumes>,
}

impl SandboxWriter {
    pub(super) fn new(data_dir: DataDir, runtime: Arc<dyn Runtime>, clock: Clock) -> Self {
        Self { data_dir, runtime, clock, hasher: RandomState::new(), written: Mutex::default() }
    }

    /// An empty set of files for a volume, with the room that the pod's other volumes leave.
    pub(super) fn room_for(&self, bound: &BoundPod, volume: &Volume) -> BoundedFiles {
        let mut used_bytes = 0;
        let mut memory_bytes = 0;
        if let Some(written) = self.written().get(bound.object.uid()) {
            for other in bound.volumes().filter(|other| volume::NAME.get(other) != volume::NAME.get(volume)) {
                let bytes = written.get(volume::NAME.get(other)).map_or(0, |other| other.stored_bytes);
                used_bytes += bytes;
                memory_bytes += if secret_memory::is_secret(other) { bytes } else { 0 };
            }
        }
        let memory_limit = usize::try_from(PodTotals::from_spec(&bound.object).limits.memory_bytes).ok();
        let memory_limit = memory_limit.filter(|limit| *limit > 0 && secret_memory::is_secret(volume));
        BoundedFiles::new(used_bytes, memory_limit.map(|limit| limit.saturating_sub(memory_bytes)))
    }

    /// Replaces the files of a volume.
    pub(super) fn write(
        &self,
        bound: &BoundPod,
        name: &str,
        files: &atomic_writer::VolumeFiles,
    ) -> Result<(), VolumeError> {
        let path = self.path_in_sandbox(bound, name)?;
        let mut written = self.written();
        let volumes = written.entry(bound.object.uid().to_owned()).or_default();
        if let Some(volume) = volumes.get_mut(name) {
            // After a failure the files are unknown, but they still take room.
            volume.hash = None;
        }
        let group = fs_group::fs_group(&bound.object);
        let is_new = !atomic_writer::is_written(&path);
        let points = if is_new { nested_mount_points(bound, name) } else { BTreeSet::new() };
        let stored_bytes: usize = files.iter().map(|(path, file)| stored_bytes(path, file)).sum();
        let readable = fs_group::readable(files, group);
        if !is_system_pod(&bound.object) {
            atomic_writer::check_room(&path, &readable, stored_bytes).map_err(VolumeError::at(&path))?;
        }
        atomic_writer::write(&path, &readable, group, self.clock.now())
            .and_then(|_| points.iter().try_for_each(|point| visible_files::pin(&path, point)))
            .map_err(VolumeError::at(&path))?;
        volumes
            .insert(name.to_owned(), WrittenVolume { hash: Some(self.hasher.hash_one(files)), stored_bytes });
        Ok(())
    }

    /// Like [`SandboxWriter::write`], but does not read the volume if it has got these files last.
    pub(super) fn update(
        &self,
        bound: &BoundPod,
        name: &str,
        files: &atomic_writer::VolumeFiles,
    ) -> Result<(), VolumeError> {
        let last = self.written().get(bound.object.uid()).and_then(|volumes| volumes.get(name)?.hash);
        if last == Some(self.hasher.hash_one(files)) { Ok(()) } else { self.write(bound, name, files) }
    }

    /// Forgets the volumes of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.written().remove(uid);
    }

    fn written(&self) -> MutexGuard<'_, WrittenVolumes> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the volume was written before.
    pub(super) fn is_written(&self, bound: &BoundPod, name: &str) -> bool {
        self.path_in_sandbox(bound, name).is_ok_and(|path| atomic_writer::is_written(&path))
    }

    /// The path where the agent writes a volume from the API.
    ///
    /// # Errors
    /// The pod has no sandbox.
    fn path_in_sandbox(&self, bound: &BoundPod, name: &str) -> Result<PathBuf, VolumeError> {
        secret_memory::path_in_sandbox(&*self.runtime, &self.data_dir, bound.object.uid(), name)
            .ok_or(VolumeError::NoSandbox)
    }
}
