//! Bounds the files that a pod gets from the API. The agent writes them, so no limit of the pod's cgroup covers
//! them, and a small spec can name one large value many times. Pure.

use std::path::{Component, Path, PathBuf};

use super::atomic_writer::{VolumeFile, VolumeFiles};
use crate::pod::references::config_sources::SourceError;

/// The limit for all such files of a pod.
const MAX_POD_BYTES: usize = 64 << 20;

/// Why a volume has no files.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ContentsError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    TooLarge(#[from] FileLimit),
    #[error("{0}")]
    Other(String),
}

/// A limit on a pod's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FileLimit {
    #[error(
        "the pod's files from ConfigMaps, Secrets and its own fields exceed {} MiB: mount fewer or smaller items",
        MAX_POD_BYTES >> 20
    )]
    AllFiles,
    #[error(
        "the files of the pod's Secret and projected volumes exceed its memory limit: raise the limit, or mount \
         fewer or smaller items"
    )]
    PodMemory,
}

/// The files of one volume while they are collected.
pub(super) struct BoundedFiles {
    files: VolumeFiles,
    room_bytes: usize,
    /// The limit that is reached first.
    limit: FileLimit,
}

impl BoundedFiles {
    /// `used_bytes` is what the pod's other volumes take. `memory_room_bytes` is what they leave of the pod's
    /// memory limit, for a volume in memory.
    pub(super) fn new(used_bytes: usize, memory_room_bytes: Option<usize>) -> Self {
        let room_bytes = MAX_POD_BYTES.saturating_sub(used_bytes);
        let (room_bytes, limit) = match memory_room_bytes {
            Some(memory_room_bytes) if memory_room_bytes < room_bytes => {
                (memory_room_bytes, FileLimit::PodMemory)
            }
            _ => (room_bytes, FileLimit::AllFiles),
        };
        Self { files: VolumeFiles::new(), room_bytes, limit }
    }

    /// Adds or replaces a file. A replaced file keeps its share of the room, so the limit bounds the time too.
    pub(super) fn insert(&mut self, path: &str, file: VolumeFile) -> Result<(), ContentsError> {
        let path = path_in_volume(path)?;
        self.room_bytes = self.room_bytes.checked_sub(stored_bytes(&path, &file)).ok_or(self.limit)?;
        self.files.insert(path, file);
        Ok(())
    }

    pub(super) fn into_files(self) -> VolumeFiles {
        self.files
    }
}

/// The room that a file takes with the folders above it, as if it shared none of them.
pub(super) fn stored_bytes(path: &Path, file: &VolumeFile) -> usize {
    let folders = path.components().count().saturating_sub(1);
    // In memory, files and folders take whole pages.
    let page_bytes = procfs::page_size() as usize;
    (file.bytes.len().div_ceil(page_bytes).max(1) + folders) * page_bytes
}

/// Checks that a path stays inside its volume and does not start with `..`, which the agent reserves.
fn path_in_volume(path: &str) -> Result<PathBuf, ContentsError> {
    let parsed = Path::new(path);
    let stays_inside = parsed.components().all(|part| matches!(part, Component::Normal(_)));
    if path.is_empty() || !stays_inside || path.starts_with("..") {
        return Err(ContentsError::Other(format!("path {path:?} must stay inside its volume")));
    }
    Ok(parsed.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pod::volumes::file_access::FileAccess;

    #[test]
    fn empty_files_and_folders_take_room() {
        let fitting = |path: &str| {
            let mut files = BoundedFiles::new(0, None);
            (0..100_000).take_while(|_| files.insert(path, FileAccess::DEFAULT.file("")).is_ok()).count()
        };
        assert_eq!([fitting("a"), fitting(&["a"; 1024].join("/"))], [16_384, 16]);
    }

    #[test]
    fn path_must_stay_inside_its_volume() {
        for path in ["/etc", "../up", "a/../..", "..data", ""] {
            let outcome = BoundedFiles::new(0, None).insert(path, FileAccess::DEFAULT.file(""));
            assert_eq!(
                outcome,
                Err(ContentsError::Other(format!("path {path:?} must stay inside its volume")))
            );
        }
    }
}
