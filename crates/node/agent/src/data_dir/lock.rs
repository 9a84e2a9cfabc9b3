//! Locks the data folder, because two agents would both run its pods. The kernel releases the lock when the
//! process ends, for whatever reason.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::error::AgentError;

/// The lock file. It contains the pid of its holder.
const LOCK_FILE: &str = "agent.lock";
/// How long to wait for another agent to stop, for example during an upgrade.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The lock on a data folder. Dropping it releases the lock.
#[derive(Debug)]
pub(crate) struct DataDirLock {
    file: File,
}

impl Drop for DataDirLock {
    /// Closing the file is not enough: a child process shares the lock between its fork and its exec.
    fn drop(&mut self) {
        // The lock ends with the last copy of the descriptor anyway.
        let _ = self.file.unlock();
    }
}

impl DataDirLock {
    /// Locks a folder. Waits for an agent that is stopping.
    ///
    /// # Errors
    /// [`AgentError::InUse`] with the pid of the other agent.
    pub(crate) async fn acquire(data_dir: &Path) -> Result<Self, AgentError> {
        let path = data_dir.join(LOCK_FILE);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(&path).map_err(AgentError::at(&path))?;
        let deadline = Instant::now() + LOCK_TIMEOUT;
        let mut is_logged = false;
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(source)) => return Err(AgentError::Io { path, source }),
            }
            let pid = read_pid(&mut file);
            if Instant::now() >= deadline {
                return Err(AgentError::InUse { data_dir: data_dir.to_owned(), pid });
            }
            if !std::mem::replace(&mut is_logged, true) {
                tracing::info!(data_dir = %data_dir.display(), pid, "data folder is locked: waiting for the other agent to stop");
            }
            sleep(RETRY_INTERVAL).await;
        }
        if let Err(error) = write_pid(&mut file) {
            // The lock is valid without the pid: a full disk must not stop the pods.
            tracing::warn!(path = %path.display(), %error, "failed to write the pid to the lock file");
        }
        Ok(Self { file })
    }
}

/// The pid in the file.
fn read_pid(file: &mut File) -> String {
    let mut text = String::new();
    let read = file.rewind().and_then(|()| file.read_to_string(&mut text));
    match read {
        Ok(_) if !text.trim().is_empty() => text.trim().to_owned(),
        _ => "unknown".to_owned(),
    }
}

fn write_pid(file: &mut File) -> std::io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn second_agent_fails_with_the_pid_of_the_first() {
        let dir = tempfile::tempdir().expect("a folder");
        let first = DataDirLock::acquire(dir.path()).await.expect("free");
        let refused = DataDirLock::acquire(dir.path()).await.expect_err("taken").to_string();
        let prefix =
            format!("data_dir = {:?}: in use by another agent with pid {}", dir.path(), std::process::id());
        assert!(refused.starts_with(&prefix), "{refused}");
        drop(first);
        DataDirLock::acquire(dir.path()).await.expect("free again");
    }

    #[tokio::test(start_paused = true)]
    async fn an_inherited_descriptor_does_not_keep_the_lock() {
        let dir = tempfile::tempdir().expect("a folder");
        let first = DataDirLock::acquire(dir.path()).await.expect("free");
        let _inherited = first.file.try_clone().expect("a copy");
        drop(first);
        DataDirLock::acquire(dir.path()).await.expect("free again");
    }

    #[tokio::test(start_paused = true)]
    async fn lock_waits_for_an_agent_that_is_stopping() {
        let dir = tempfile::tempdir().expect("a folder");
        let first = DataDirLock::acquire(dir.path()).await.expect("free");
        let release = async {
            sleep(LOCK_TIMEOUT / 2).await;
            drop(first);
        };
        let (second, ()) = tokio::join!(DataDirLock::acquire(dir.path()), release);
        second.expect("the first has ended");
    }
}
