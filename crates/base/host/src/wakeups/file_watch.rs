//! Tells when to read a file or a folder again.
//!
//! The kernel's notifications only wake the caller, who then compares the content. Where the kernel gives none, as for a
//! path that does not exist yet, the caller polls.

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::{sleep, timeout_at};

use super::ticks::{next_tick, next_tick_at};

/// Lets the writer finish, and bounds the rate of checks.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// The interval of checks without a watch.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The same with one. It misses a new mount, and changes through a network file system.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A file that loses its name gets `ATTRIB`.
const CHANGES: WatchFlags = WatchFlags::MODIFY
    .union(WatchFlags::ATTRIB)
    .union(WatchFlags::MOVE_SELF)
    .union(WatchFlags::CREATE)
    .union(WatchFlags::DELETE)
    .union(WatchFlags::MOVE);

/// Watches a file, or a folder with the files directly in it.
pub struct FileWatch {
    path: PathBuf,
    /// `None` while the path has no watch.
    notifications: Option<AsyncFd<OwnedFd>>,
}

impl FileWatch {
    /// Changes count from now on, so the caller reads afterwards.
    #[must_use]
    pub fn start(path: &Path) -> Self {
        let mut watch = Self { path: path.to_owned(), notifications: None };
        watch.renew();
        watch
    }

    /// Waits until the content may have changed.
    pub async fn check_due(&mut self) {
        match &self.notifications {
            Some(notifications) => {
                if timeout_at(next_tick_at(CHECK_INTERVAL), notifications.readable()).await.is_ok() {
                    sleep(SETTLE_TIME).await;
                    discard(notifications);
                }
            }
            None => next_tick(POLL_INTERVAL).await,
        }
        self.renew();
    }

    /// Watches the file that the path leads to by now.
    fn renew(&mut self) {
        let watched =
            self.notifications.take().map_or_else(open_notifications, Ok).and_then(|notifications| {
                inotify::add_watch(notifications.get_ref(), &self.path, CHANGES)?;
                Ok(notifications)
            });
        match watched {
            Ok(notifications) => self.notifications = Some(notifications),
            Err(error) => tracing::trace!(path = %self.path.display(), %error, "polling a file"),
        }
    }
}

#[allow(unsafe_code, reason = "tokio has no safe way to watch a foreign descriptor")]
fn open_notifications() -> io::Result<AsyncFd<OwnedFd>> {
    let descriptor = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    // SAFETY: the descriptor is owned, and nothing replaces or closes it.
    Ok(unsafe { AsyncFd::register_with_interest(descriptor, Interest::READABLE) }?)
}

/// The kernel bounds its queue, and merges equal notifications.
fn discard(notifications: &AsyncFd<OwnedFd>) {
    let mut buffer = [0; 4096];
    while notifications.try_io(Interest::READABLE, |it| Ok(rustix::io::read(it, &mut buffer)?)).is_ok() {}
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::time::{Instant, timeout};

    use super::*;

    #[tokio::test]
    async fn each_way_to_change_a_file_is_noticed() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("file");
        let next = folder.path().join("next");
        fs::write(&file, "first").expect("it is written");
        let write = || fs::write(&file, "in place");
        let replace = || fs::write(&next, "renamed").and_then(|()| fs::rename(&next, &file));
        let changes: [&dyn Fn() -> io::Result<()>; 3] = [&write, &replace, &write];
        for watched in [file.as_path(), folder.path()] {
            let mut watch = FileWatch::start(watched);
            for change in changes {
                change().expect("it changes");
                timeout(CHECK_INTERVAL / 2, watch.check_due()).await.expect("the kernel tells of it");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_missing_file_is_polled() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("file");
        let mut watch = FileWatch::start(&file);
        fs::write(&file, "first").expect("it is written");
        for expected in [POLL_INTERVAL, CHECK_INTERVAL] {
            let start = Instant::now();
            watch.check_due().await;
            assert_eq!(start.elapsed(), expected);
        }
    }
}
