//! The watch, debounce and rebuild loop for a table that is derived from several caches.
//!
//! The owner builds its table after [`CacheGroup::synced`], and again after each
//! [`CacheGroup::changed`]. No change is lost: one that arrives during a rebuild causes another.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;

use super::saved_copy::{CopyFolder, SavedCopy};
use super::{Cache, CacheSelection, CacheTask};
use crate::client::Client;

/// How long to collect changes after the first one. They come in bursts, as in a rollout or when a
/// node fails. Later changes do not extend the wait.
const DEBOUNCE: Duration = Duration::from_millis(20);

/// Caches that sync, report changes and stop together.
pub struct CacheGroup {
    tasks: Vec<Arc<CacheTask>>,
    signal: watch::Sender<()>,
    /// Marked as changed while the owner's table is out of date.
    pending: watch::Receiver<()>,
    copy_folder: Option<CopyFolder>,
    debounce: Duration,
}

impl Default for CacheGroup {
    fn default() -> Self {
        Self::new(None)
    }
}

impl CacheGroup {
    /// With a `copy_folder`, each cache keeps a copy there, named after its resource. If no master answers at the
    /// start, the cache counts as synced with that copy.
    #[must_use]
    pub fn new(copy_folder: Option<PathBuf>) -> Self {
        let (signal, pending) = watch::channel(());
        Self {
            tasks: Vec::new(),
            signal,
            pending,
            copy_folder: copy_folder.map(CopyFolder::new),
            debounce: DEBOUNCE,
        }
    }

    /// For an owner that paces its rebuilds itself.
    #[must_use]
    pub fn without_debounce(self) -> Self {
        Self { debounce: Duration::ZERO, ..self }
    }

    /// Starts a cache of whole objects in this group.
    pub fn start(&mut self, client: &Client, selection: CacheSelection) -> Arc<Cache> {
        self.start_with(client, selection, |object| object)
    }

    /// Starts a cache of extracts in this group. See [`Cache::start_with`].
    pub fn start_with<T: PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static>(
        &mut self,
        client: &Client,
        selection: CacheSelection,
        extract: fn(Object) -> T,
    ) -> Arc<Cache<T>> {
        let cache = self.start_unowned(client, selection, extract);
        self.tasks.push(Arc::clone(&cache.task));
        cache
    }

    /// Starts a cache whose changes the group reports. The group does not wait for its first list, and it stops
    /// when it is dropped.
    pub fn start_unowned<T: PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static>(
        &self,
        client: &Client,
        selection: CacheSelection,
        extract: fn(Object) -> T,
    ) -> Arc<Cache<T>> {
        let file_name = match selection.namespace.as_str() {
            "" => format!("{}.json", selection.resource.plural),
            namespace => format!("{}.{namespace}.json", selection.resource.plural),
        };
        let saving = self.copy_folder.as_ref().map(|folder| (folder, watch::Sender::new(())));
        let signals = saving.iter().map(|(_, signal)| signal).chain([&self.signal]).cloned().collect();
        let (cache, _) = Cache::spawn(client.clone(), selection, extract, signals);
        if let Some((folder, signal)) = saving {
            let copy = SavedCopy::new(folder, &file_name, &cache).run(signal.subscribe());
            tokio::spawn(cache.task.cancel.clone().run_until_cancelled_owned(copy));
        }
        cache
    }

    /// Waits for the first list of every cache. Returns `false` if `cancel` fires or a cache is
    /// stopped first.
    pub async fn synced(&mut self, cancel: &CancellationToken) -> bool {
        for task in &self.tasks {
            if cancel.run_until_cancelled(task.synced()).await != Some(true) {
                return false;
            }
        }
        self.pending.mark_unchanged();
        true
    }

    /// Waits for a change of any cache, and briefly for the rest of its burst. Returns `false` if
    /// `cancel` fires first.
    ///
    /// Cancel safe: if the future is dropped, the next call reports the change.
    pub async fn changed(&mut self, cancel: &CancellationToken) -> bool {
        let burst = async {
            self.pending.changed().await.expect("the group holds a sender");
            // Keep the change pending, in case this future is dropped while it sleeps.
            self.pending.mark_changed();
            sleep(self.debounce).await;
            self.pending.mark_unchanged();
        };
        cancel.run_until_cancelled(burst).await.is_some()
    }

    /// Stops all caches and waits for their tasks.
    pub async fn stop(self) {
        for task in &self.tasks {
            task.stop().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep_until, timeout};

    use super::*;

    /// Runs the loop for one second, with changes at `changes_ms` and rebuilds that take
    /// `rebuild_ms`. Returns the times at which rebuilds start.
    async fn rebuild_times_ms(changes_ms: &[u64], rebuild_ms: u64) -> Vec<u128> {
        let mut group = CacheGroup::default();
        let cancel = CancellationToken::new();
        let signal = group.signal.clone();
        let start = Instant::now();
        let send_changes = async {
            for change_ms in changes_ms {
                sleep_until(start + Duration::from_millis(*change_ms)).await;
                signal.send_replace(());
            }
            sleep_until(start + Duration::from_secs(1)).await;
            cancel.cancel();
        };
        let mut times_ms = Vec::new();
        let rebuild = async {
            while group.changed(&cancel).await {
                times_ms.push(start.elapsed().as_millis());
                sleep(Duration::from_millis(rebuild_ms)).await;
            }
        };
        tokio::join!(send_changes, rebuild);
        times_ms
    }

    #[tokio::test(start_paused = true)]
    async fn each_burst_causes_one_rebuild() {
        assert_eq!(rebuild_times_ms(&[100, 105, 119, 500], 0).await, [120, 520]);
    }

    #[tokio::test(start_paused = true)]
    async fn continuous_changes_do_not_postpone_rebuilds() {
        assert_eq!(rebuild_times_ms(&[0, 15, 30, 45, 60, 75], 0).await, [20, 50, 80]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_during_a_rebuild_causes_another() {
        assert_eq!(rebuild_times_ms(&[0, 50], 100).await, [20, 140]);
    }

    #[tokio::test(start_paused = true)]
    async fn cancellation_interrupts_the_debounce() {
        assert_eq!(rebuild_times_ms(&[0, 990], 0).await, [20]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_dropped_wait_keeps_its_change() {
        let mut group = CacheGroup::default();
        let cancel = CancellationToken::new();
        group.signal.send_replace(());
        timeout(DEBOUNCE / 2, group.changed(&cancel)).await.expect_err("the debounce is not over");
        assert_eq!(timeout(2 * DEBOUNCE, group.changed(&cancel)).await, Ok(true));
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_lists_do_not_count_as_a_change() {
        let mut group = CacheGroup::default();
        let cancel = CancellationToken::new();
        group.signal.send_replace(());
        assert!(group.synced(&cancel).await);
        timeout(2 * DEBOUNCE, group.changed(&cancel)).await.expect_err("nothing changed after the sync");
    }
}
