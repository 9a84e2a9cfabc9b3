//! [`CachedAnswer`]: a remote server's answer, or the failure to get it, kept for a few seconds.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

const LIFETIME: Duration = Duration::from_secs(10);

/// Locked during a fetch, so that concurrent requests share it.
#[derive(Default)]
pub(super) struct CachedAnswer<T>(Mutex<Option<(Instant, T)>>);

impl<T: Clone> CachedAnswer<T> {
    /// Runs `fetch` only if there is no recent answer.
    pub(super) async fn get(&self, fetch: impl Future<Output = T>) -> T {
        let mut cached = self.0.lock().await;
        if let Some((fetched_at, answer)) = &*cached
            && fetched_at.elapsed() < LIFETIME
        {
            return answer.clone();
        }
        let answer = fetch.await;
        *cached = Some((Instant::now(), answer.clone()));
        answer
    }
}
