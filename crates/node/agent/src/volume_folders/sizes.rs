//! The sizes of folders. Each takes a walk over all files, so one walk runs at a time, and a folder is not walked
//! again for ten times as long as that took.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_runtime::disk_usage;

const REST_FACTOR: u32 = 10;
/// A longer walk goes on, and serves the next caller.
const MAX_WAIT: Duration = Duration::from_secs(2);

#[derive(Clone, Default)]
pub(crate) struct FolderSizes {
    known: Arc<Mutex<HashMap<PathBuf, FolderSize>>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

struct FolderSize {
    used_bytes: u64,
    due_at: Instant,
}

impl FolderSizes {
    /// The result of the last walk.
    pub(crate) fn used_bytes(&self, folder: &Path) -> Option<u64> {
        self.known().get(folder).map(|size| size.used_bytes)
    }

    pub(crate) async fn refresh(&self, folders: Vec<PathBuf>) {
        let sizes = self.clone();
        let walks = async {
            let turn = self.turn.clone().lock_owned().await;
            let walk_all = move || {
                sizes.known().retain(|folder, _| folder.exists());
                folders.into_iter().for_each(|folder| sizes.walk_if_due(folder));
                drop(turn);
            };
            spawn_blocking(walk_all).await
        };
        if timeout(MAX_WAIT, walks).await.is_err() {
            tracing::debug!("the folders of volumes are still being measured");
        }
    }

    fn walk_if_due(&self, folder: PathBuf) {
        let start = Instant::now();
        if self.known().get(&folder).is_none_or(|size| size.due_at <= start) {
            let used_bytes = disk_usage(&folder).bytes;
            let due_at = Instant::now() + start.elapsed() * REST_FACTOR;
            self.known().insert(folder, FolderSize { used_bytes, due_at });
        }
    }

    fn known(&self) -> MutexGuard<'_, HashMap<PathBuf, FolderSize>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
