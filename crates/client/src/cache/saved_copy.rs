//! A cache's copy in a file. A program that restarts while no master answers serves that copy, until its first
//! list replaces it.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use xebec_api::json_size::text_bytes;

use super::list_watch::{CacheEntry, CachedObjects};
use super::{Cache, ListState};

/// How long a cache waits for the masters before it loads the copy.
const MASTER_WAIT: Duration = Duration::from_secs(2);
/// The pause between two writes.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
/// A copy counts against the pod's memory, twice while it is replaced.
const MAX_BYTES: usize = 24 << 20;

/// Loads and saves the content of one cache.
pub(super) struct SavedCopy<T> {
    path: PathBuf,
    objects: Arc<RwLock<CachedObjects<T>>>,
    synced: watch::Sender<bool>,
    list_state: watch::Receiver<ListState>,
}

impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> SavedCopy<T> {
    pub(super) fn new(path: PathBuf, cache: &Cache<T>) -> Self {
        let (objects, list_state) = (Arc::clone(&cache.objects), cache.list_state.clone());
        Self { path, objects, synced: cache.task.synced.clone(), list_state }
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
            if let Some(error) = outcome.as_ref().err().filter(|_| !has_failed) {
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
    async fn save(&self) -> io::Result<()> {
        let (path, objects) = (self.path.clone(), Arc::clone(&self.objects));
        run_blocking(move || {
            let entries: Vec<_> =
                objects.read().unwrap_or_else(PoisonError::into_inner).clone().into_iter().collect();
            write(&path, &entries).inspect_err(|_| drop(std::fs::remove_file(&path)))
        })
        .await
    }
}

fn write(path: &Path, entries: &impl Serialize) -> io::Result<()> {
    let size_bytes = text_bytes(entries);
    if size_bytes > MAX_BYTES {
        return Err(io::Error::other(format!("it has {size_bytes} bytes; the limit is {MAX_BYTES}")));
    }
    let mut text = Vec::with_capacity(size_bytes);
    serde_json::to_writer(&mut text, entries)?;
    xebec_durable::write_without_sync(path, &text)
}

async fn run_blocking<R: Send + 'static>(
    work: impl FnOnce() -> io::Result<R> + Send + 'static,
) -> io::Result<R> {
    spawn_blocking(work).await?
}
