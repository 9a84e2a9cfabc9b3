//! Writes volume contents through the root of a pod's sandbox, where secret volumes are mounted in memory.

use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, Mutex, PoisonError};

use xebec_runtime::Runtime;

use super::{atomic_writer, fs_group};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;

/// Writes the volumes whose contents come from the API.
pub(super) struct SandboxWriter {
    data_dir: DataDir,
    runtime: Arc<dyn Runtime>,
    clock: Clock,
    /// Prevents a start and a refresh from writing the same volume at once.
    write_lock: Mutex<()>,
}

impl SandboxWriter {
    pub(super) fn new(data_dir: DataDir, runtime: Arc<dyn Runtime>, clock: Clock) -> Self {
        Self { data_dir, runtime, clock, write_lock: Mutex::default() }
    }

    /// Replaces the files of a volume.
    pub(super) fn write(
        &self,
        bound: &BoundPod,
        name: &str,
        files: &atomic_writer::VolumeFiles,
    ) -> Result<(), String> {
        let path = self.path_in_sandbox(bound, name)?;
        let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let group = fs_group::fs_group(&bound.pod);
        let written = atomic_writer::write(&path, &fs_group::readable(files, group), group, self.clock.now());
        written.map(drop).map_err(|error| format!("{}: {error}", path.display()))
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
