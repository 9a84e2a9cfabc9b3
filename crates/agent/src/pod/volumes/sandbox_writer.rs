//! Writes volume contents through the root of a pod's sandbox, where secret volumes are mounted in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use xebec_runtime::Runtime;

use super::mounts::nested_mount_points;
use super::{atomic_writer, fs_group, visible_files};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;

/// The hash of the files that each volume got last, by the pod's UID and the volume's name.
type WrittenHashes = BTreeMap<String, BTreeMap<String, u64>>;

/// Writes the volumes whose contents come from the API.
pub(super) struct SandboxWriter {
    data_dir: DataDir,
    runtime: Arc<dyn Runtime>,
    clock: Clock,
    hasher: RandomState,
    /// Its lock also prevents a start and a refresh from writing the same volume at once.
    written: Mutex<WrittenHashes>,
}

impl SandboxWriter {
    pub(super) fn new(data_dir: DataDir, runtime: Arc<dyn Runtime>, clock: Clock) -> Self {
        Self { data_dir, runtime, clock, hasher: RandomState::new(), written: Mutex::default() }
    }

    /// Replaces the files of a volume.
    pub(super) fn write(
        &self,
        bound: &BoundPod,
        name: &str,
        files: &atomic_writer::VolumeFiles,
    ) -> Result<(), String> {
        let path = self.path_in_sandbox(bound, name)?;
        let mut written = self.written();
        let hashes = written.entry(bound.object.uid().to_owned()).or_default();
        hashes.remove(name);
        let group = fs_group::fs_group(&bound.pod);
        let is_new = !atomic_writer::is_written(&path);
        let points = if is_new { nested_mount_points(bound, name) } else { BTreeSet::new() };
        atomic_writer::write(&path, &fs_group::readable(files, group), group, self.clock.now())
            .and_then(|_| points.iter().try_for_each(|point| visible_files::pin(&path, point)))
            .map_err(|error| format!("{}: {error}", path.display()))?;
        hashes.insert(name.to_owned(), self.hasher.hash_one(files));
        Ok(())
    }

    /// Like [`SandboxWriter::write`], but does not read the volume if it has got these files last.
    pub(super) fn update(
        &self,
        bound: &BoundPod,
        name: &str,
        files: &atomic_writer::VolumeFiles,
    ) -> Result<(), String> {
        let last = self.written().get(bound.object.uid()).and_then(|hashes| hashes.get(name).copied());
        if last == Some(self.hasher.hash_one(files)) { Ok(()) } else { self.write(bound, name, files) }
    }

    /// Forgets the volumes of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.written().remove(uid);
    }

    fn written(&self) -> MutexGuard<'_, WrittenHashes> {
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
    fn path_in_sandbox(&self, bound: &BoundPod, name: &str) -> Result<PathBuf, String> {
        let root = self.runtime.pod_root(bound.object.uid()).ok_or("the pod has no sandbox")?;
        let path =
            absolute(self.data_dir.volume(bound.object.uid(), name)).map_err(|error| error.to_string())?;
        Ok(root.join(path.strip_prefix(Path::new("/")).unwrap_or(&path)))
    }
}
