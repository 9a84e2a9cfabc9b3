//! Appends lines to a file on a thread of its own, and rotates the file.
//!
//! A slow or full disk never delays a request: lines are dropped, and the master's log counts them.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use xebec_files::if_found;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

/// The bound of the lines that wait for the disk.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// A line, with its part of [`MAX_QUEUED_BYTES`].
type QueuedLine = (Vec<u8>, SharePermit);

/// The owner of the writing thread.
pub(super) struct LogWriter {
    thread: Option<(mpsc::Sender<QueuedLine>, JoinHandle<()>)>,
    queued_bytes: SharedLimit,
    lost_lines: Arc<AtomicU64>,
}

impl LogWriter {
    pub(super) fn start(path: &Path, max_bytes: u64, backups: u8) -> io::Result<Self> {
        let mut file = RotatingFile { file: open(path)?, path: path.to_owned(), max_bytes, backups };
        let (sender, lines) = mpsc::channel::<QueuedLine>();
        let lost_lines = Arc::new(AtomicU64::new(0));
        let lost = lost_lines.clone();
        let thread = std::thread::Builder::new().name("audit-log".into()).spawn(move || {
            for (line, _bytes) in lines {
                if let Err(error) = file.append(&line) {
                    report_loss(&lost, &error.to_string());
                }
            }
        })?;
        let queued_bytes =
            SharedLimit::new("bytes of unwritten audit events", MAX_QUEUED_BYTES, TenantShare::ThreeQuarters);
        Ok(Self { thread: Some((sender, thread)), queued_bytes, lost_lines })
    }

    /// Queues a line, which must not contain a line break.
    pub(super) fn append(&self, tenant: &str, mut line: Vec<u8>) {
        line.push(b'\n');
        let bytes = self.queued_bytes.try_take(tenant, line.len()).ok();
        let queued = bytes.and_then(|bytes| self.thread.as_ref()?.0.send((line, bytes)).ok());
        if queued.is_none() {
            report_loss(&self.lost_lines, "the disk is too slow");
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.thread.take() {
            drop(sender);
            // A panic of the thread is already logged.
            let _ = thread.join();
        }
    }
}

/// Logs at growing intervals, so that a full disk does not flood the master's log.
fn report_loss(lost_lines: &AtomicU64, cause: &str) {
    let lost = lost_lines.fetch_add(1, Ordering::Relaxed) + 1;
    if lost.is_power_of_two() {
        tracing::error!(lost, cause, "dropped audit events: check the disk of audit.log_file");
    }
}

struct RotatingFile {
    file: File,
    path: PathBuf,
    max_bytes: u64,
    backups: u8,
}

impl RotatingFile {
    fn append(&mut self, line: &[u8]) -> io::Result<()> {
        // The size is read each time, as others may truncate the file. That of a pipe is 0.
        let mut size = self.file.metadata()?.len();
        if size > 0 && size + line.len() as u64 > self.max_bytes {
            self.rotate()?;
            size = 0;
        }
        // Half a line would spoil the next one too.
        self.file.write_all(line).inspect_err(|_| drop(self.file.set_len(size)))
    }

    fn rotate(&mut self) -> io::Result<()> {
        if self.backups == 0 {
            return self.file.set_len(0);
        }
        for number in (0..self.backups).rev() {
            if_found(fs::rename(self.backup_path(number), self.backup_path(number + 1)))?;
        }
        self.file = open(&self.path)?;
        Ok(())
    }

    /// Number 0 is the file itself.
    fn backup_path(&self, number: u8) -> PathBuf {
        let mut path = self.path.clone().into_os_string();
        if number > 0 {
            path.push(format!(".{number}"));
        }
        path.into()
    }
}

/// The file is private, because events may contain Secrets.
fn open(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn rotation_keeps_the_newest_lines_in_private_files() {
        let dir = tempfile::tempdir().expect("a folder");
        let writer = LogWriter::start(&dir.path().join("log"), 4, 2).expect("opens");
        b"abcdefg".iter().for_each(|letter| writer.append("jane", vec![*letter]));
        drop(writer);
        let read = |name| fs::read_to_string(dir.path().join(name)).unwrap_or_default();
        assert_eq!(["log", "log.1", "log.2", "log.3"].map(read), ["g\n", "e\nf\n", "c\nd\n", ""]);
        assert_eq!(fs::metadata(dir.path().join("log")).expect("exists").permissions().mode() & 0o777, 0o600);
    }
}
