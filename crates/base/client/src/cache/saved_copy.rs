//! A cache's copy in a file. A program that restarts while no master answers serves that copy, until its first
//! list replaces it.

use std::io::{self, ErrorKind, Write};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::list_watch::{CacheEntry, CachedObjects};
use super::{Cache, ListState};

/// How long a cache waits for the masters before it loads the copy.
const MASTER_WAIT: Duration = Duration::from_secs(2);
/// The pause between two writes.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
/// The limit for all copies in a folder. They count against the pod's memory, twice while they are replaced.
const MAX_FOLDER_BYTES: usize = 32 << 20;
/// Room is taken in steps of this size.
const BLOCK_BYTES: usize = 4 << 10;

/// A folder, and the room that is left for copies in it.
pub(super) struct CopyFolder {
    path: PathBuf,
    free_blocks: Arc<Semaphore>,
}

impl CopyFolder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, free_blocks: Arc::new(Semaphore::new(MAX_FOLDER_BYTES / BLOCK_BYTES)) }
    }
}

/// Loads and saves the content of one cache.
pub(super) struct SavedCopy<T> {
    path: PathBuf,
    free_blocks: Arc<Semaphore>,
    /// The room of the file.
    blocks: Vec<OwnedSemaphorePermit>,
    objects: Arc<RwLock<CachedObjects<T>>>,
    synced: watch::Sender<bool>,
    list_state: watch::Receiver<ListState>,
}

impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> SavedCopy<T> {
    pub(super) fn new(folder: &CopyFolder, file_name: &str, cache: &Cache<T>) -> Self {
        let objects = Arc::clone(&cache.objects);
        let list_state = cache.list_state.clone();
        let path = folder.path.join(file_name);
        let free_blocks = Arc::clone(&folder.free_blocks);
        Self { path, free_blocks, blocks: Vec::new(), objects, synced: cache.task.synced.clone(), list_state }
    }

    /// Loads the copy if the first list is late. After that list, saves the cache whenever `changed` fires.
    pub(super) async fn run(mut self, mut changed: watch::Receiver<()>) {
        if timeout(MASTER_WAIT, self.wait_for_list()).await.is_err() {
            self.load().await;
            self.wait_for_list().await;
        }
        let mut has_failed = false;
        loop {
            changed.mark_unchanged();
            let outcome = self.save().await;
            if !has_failed && let Err(error) = &outcome {
                let path = self.path.display();
                tracing::warn!(%path, %error, "cannot save a copy: after a restart, this pod needs a master");
            }
            has_failed = outcome.is_err();
            sleep(SAVE_INTERVAL).await;
            if changed.changed().await.is_err() {
                return;
            }
        }
    }

    async fn wait_for_list(&mut self) {
        // An error means that the cache has stopped, which cancels this task too.
        let _ = self.list_state.wait_for(|state| *state == ListState::Listed).await;
    }

    async fn load(&self) {
        let path = self.path.clone();
        match run_blocking(move || Ok(serde_json::from_slice::<Vec<CacheEntry<T>>>(&std::fs::read(path)?)?))
            .await
        {
            Ok(entries) => {
                let mut objects = self.objects.write().unwrap_or_else(PoisonError::into_inner);
                // The list may have arrived meanwhile.
                if !*self.synced.borrow() {
                    tracing::warn!(path = %self.path.display(), "no master has answered: serving the last copy");
                    *objects = entries.into_iter().collect();
                    self.synced.send_replace(true);
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(path = %self.path.display(), %error, "cannot read the last copy"),
        }
    }

    /// After an error there is no file, so that no older copy is served.
    async fn save(&mut self) -> io::Result<()> {
        let path = self.path.clone();
        let objects = Arc::clone(&self.objects);
        let free_blocks = Arc::clone(&self.free_blocks);
        let blocks = std::mem::take(&mut self.blocks);
        self.blocks = run_blocking(move || {
            let entries: Vec<CacheEntry<T>> = {
                let objects = objects.read().unwrap_or_else(PoisonError::into_inner);
                objects.iter().map(|(key, object)| (key.clone(), object.clone())).collect()
            };
            let mut text = BoundedText { bytes: Vec::new(), blocks, free_blocks };
            serde_json::to_writer(&mut text, &entries)
                .map_err(io::Error::from)
                .and_then(|()| xebec_files::write_without_sync(&path, &text.bytes))
                .inspect_err(|_| drop(std::fs::remove_file(&path)))?;
            text.blocks.truncate(text.bytes.len().div_ceil(BLOCK_BYTES));
            Ok(text.blocks)
        })
        .await?;
        Ok(())
    }
}

/// A text that takes room in its folder as it grows.
struct BoundedText {
    bytes: Vec<u8>,
    blocks: Vec<OwnedSemaphorePermit>,
    free_blocks: Arc<Semaphore>,
}

impl Write for BoundedText {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        while self.blocks.len() * BLOCK_BYTES < self.bytes.len() + bytes.len() {
            self.blocks.push(Arc::clone(&self.free_blocks).try_acquire_owned().map_err(|_| {
                io::Error::other(format!("all copies would exceed {} MiB", MAX_FOLDER_BYTES >> 20))
            })?);
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

async fn run_blocking<R: Send + 'static>(
    work: impl FnOnce() -> io::Result<R> + Send + 'static,
) -> io::Result<R> {
    spawn_blocking(work).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_share_the_room_of_their_folder() {
        let folder = CopyFolder::new(PathBuf::new());
        let write = |size_bytes: usize| {
            let free_blocks = Arc::clone(&folder.free_blocks);
            let mut text = BoundedText { bytes: Vec::new(), blocks: Vec::new(), free_blocks };
            text.write_all(&vec![0; size_bytes]).map(|()| text.blocks).map_err(|error| error.to_string())
        };
        let first = write(20 << 20).expect("it fits");
        assert_eq!(write(13 << 20).err().as_deref(), Some("all copies would exceed 32 MiB"));
        assert!(write(12 << 20).is_ok(), "a refused copy keeps no room");
        drop(first);
        assert!(write(32 << 20).is_ok());
    }
}
