//! Reads container logs in the CRI format: `TIME STREAM P|F TEXT`, one file for each run.
//!
//! Logs are read in batches, so that the memory use does not depend on their size. A followed log stays open:
//! after a rotation, the rest of the old file is read before the new one.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::sync::mpsc;

/// How often a followed file is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The approximate size of a batch.
const BATCH_BYTES: usize = 64 << 10;

/// Which part of a log to read, and how.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogOptions {
    pub(crate) follow: bool,
    pub(crate) tail: Option<usize>,
    pub(crate) since: Option<Timestamp>,
    pub(crate) timestamps: bool,
    pub(crate) limit_bytes: Option<u64>,
}

/// The log file of a container's latest run, or of the run before it.
pub(crate) fn find_run_log(folder: &Path, previous: bool) -> Option<PathBuf> {
    let entries = std::fs::read_dir(folder).ok()?.filter_map(Result::ok);
    let mut runs: Vec<(u32, PathBuf)> =
        entries.filter_map(|entry| Some((parse_attempt(&entry.path())?, entry.path()))).collect();
    runs.sort();
    let index = runs.len().checked_sub(if previous { 2 } else { 1 })?;
    Some(runs.swap_remove(index).1)
}

/// The attempt that a log file belongs to; `None` for a rotated file.
pub(crate) fn parse_attempt(path: &Path) -> Option<u32> {
    path.file_name()?.to_str()?.strip_suffix(".log")?.parse().ok()
}

/// Sends a log until its end. A followed log is sent until its run has ended. Stops when the receiver is
/// dropped.
pub(crate) async fn stream_log(
    path: PathBuf,
    options: LogOptions,
    out: mpsc::Sender<Vec<u8>>,
    has_ended: impl Fn() -> BoxFuture<'static, bool>,
) {
    if let Err(error) = follow(&path, &options, &out, has_ended).await {
        tracing::debug!(path = %path.display(), %error, "failed to read container log");
    }
}

async fn follow(
    path: &Path,
    options: &LogOptions,
    out: &mpsc::Sender<Vec<u8>>,
    has_ended: impl Fn() -> BoxFuture<'static, bool>,
) -> io::Result<()> {
    let mut log = LogReader::open(path)?;
    log.seek_to_first_match(options)?;
    let mut remaining_bytes = options.limit_bytes.unwrap_or(u64::MAX);
    loop {
        // Checked before the read, so that nothing is lost that the run wrote last.
        let had_ended = !options.follow || has_ended().await;
        while let Some(mut text) = log.next_batch(options.timestamps)? {
            text.truncate(usize::try_from(remaining_bytes).unwrap_or(usize::MAX));
            remaining_bytes -= text.len() as u64;
            if out.send(text).await.is_err() || remaining_bytes == 0 {
                return Ok(());
            }
        }
        if had_ended {
            return Ok(());
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = out.closed() => return Ok(()),
        }
    }
}

/// An open log file and the position in it.
struct LogReader {
    path: PathBuf,
    file: BufReader<File>,
    /// The start of a line that is not complete yet.
    partial: Vec<u8>,
    /// The last record was partial: the next one continues its line.
    is_continued: bool,
}

impl LogReader {
    fn open(path: &Path) -> io::Result<Self> {
        let file = BufReader::new(File::open(path)?);
        Ok(Self { path: path.to_owned(), file, partial: Vec::new(), is_continued: false })
    }

    /// Moves to the first line that matches the options.
    fn seek_to_first_match(&mut self, options: &LogOptions) -> io::Result<()> {
        if options.tail.is_none() && options.since.is_none() {
            return Ok(());
        }
        let tail = options.tail.unwrap_or(usize::MAX);
        let (mut offset, mut starts) = (0, VecDeque::new());
        while let Some(line) = self.next_record()? {
            if is_since(&line, options.since) {
                starts.push_back(offset);
            }
            if starts.len() > tail {
                starts.pop_front();
            }
            offset += line.len() as u64 + 1;
        }
        self.partial.clear();
        self.file.seek(SeekFrom::Start(starts.front().copied().unwrap_or(offset)))?;
        Ok(())
    }

    /// Returns the next batch of text; `None` if there is none yet.
    fn next_batch(&mut self, timestamps: bool) -> io::Result<Option<Vec<u8>>> {
        let mut text = Vec::new();
        while text.len() < BATCH_BYTES {
            match self.next_record()? {
                Some(line) => {
                    // Only the start of a line has a timestamp.
                    text.extend(format_line(&line, timestamps && !self.is_continued));
                    self.is_continued = is_partial(&line);
                }
                None if text.is_empty() && self.reopen()? => {}
                None => break,
            }
        }
        Ok(Some(text).filter(|text| !text.is_empty()))
    }

    /// The next complete record, without its newline.
    fn next_record(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.file.read_until(b'\n', &mut self.partial)?;
        if self.partial.pop_if(|last| *last == b'\n').is_none() {
            return Ok(None);
        }
        Ok(Some(std::mem::take(&mut self.partial)))
    }

    /// Continues with the new file if the log was rotated and the old file is read to its end.
    fn reopen(&mut self) -> io::Result<bool> {
        // There is no new file during a rotation, or after the log is removed.
        let Ok(newest) = std::fs::metadata(&self.path) else { return Ok(false) };
        if newest.ino() == self.file.get_ref().metadata()?.ino() || !self.file.fill_buf()?.is_empty() {
            return Ok(false);
        }
        *self = Self { is_continued: self.is_continued, ..Self::open(&self.path)? };
        Ok(true)
    }
}

/// The end of a log as the container wrote it, limited in lines and bytes.
pub(crate) fn read_tail(path: &Path, window: u64, lines: usize, bytes: usize) -> String {
    // A missing log counts as empty.
    let text = read_tail_lines(path, window, lines).unwrap_or_default();
    String::from_utf8_lossy(&text[text.len().saturating_sub(bytes)..]).into_owned()
}

fn read_tail_lines(path: &Path, window: u64, lines: usize) -> io::Result<Vec<u8>> {
    let mut log = LogReader::open(path)?;
    let length = log.file.get_ref().metadata()?.len();
    log.file.seek(SeekFrom::Start(length.saturating_sub(window)))?;
    let mut collected = VecDeque::new();
    while let Some(line) = log.next_record()? {
        collected.push_back(format_line(&line, false));
        if collected.len() > lines {
            collected.pop_front();
        }
    }
    Ok(collected.into_iter().flatten().collect())
}

fn is_since(line: &[u8], since: Option<Timestamp>) -> bool {
    let Some(since) = since else { return true };
    let time = line.split(|byte| *byte == b' ').next().and_then(|time| std::str::from_utf8(time).ok());
    time.and_then(|time| time.parse::<Timestamp>().ok()).is_none_or(|time| time >= since)
}

/// Whether the record is continued by the next one.
fn is_partial(line: &[u8]) -> bool {
    line.splitn(4, |byte| *byte == b' ').nth(2).is_some_and(|tag| tag.starts_with(b"P"))
}

/// Formats a record for the user. A partial record has no newline.
fn format_line(line: &[u8], timestamps: bool) -> Vec<u8> {
    let mut parts = line.splitn(4, |byte| *byte == b' ');
    let (Some(time), Some(_), Some(tag), text) = (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return [line, b"\n"].concat();
    };
    let end: &[u8] = if tag.starts_with(b"P") { b"" } else { b"\n" };
    let text = text.unwrap_or_default();
    if timestamps { [time, b" ", text, end].concat() } else { [text, end].concat() }
}

#[cfg(test)]
mod tests {
    use super::*;

    use std::io::Write;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    const LOG: &str = "2026-01-01T00:00:01.0Z stdout F one\n2026-01-01T00:00:02.0Z stderr P tw\n\
                       2026-01-01T00:00:02.0Z stderr F o\n2026-01-01T00:00:03.0Z stdout F three\nhalf a li";

    async fn read_all(options: LogOptions) -> String {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("0.log");
        std::fs::write(&path, LOG).expect("written");
        let (sender, mut receiver) = mpsc::channel(16);
        stream_log(path, options, sender, || Box::pin(async { true })).await;
        let mut collected = Vec::new();
        while let Some(part) = receiver.recv().await {
            collected.extend(part);
        }
        String::from_utf8(collected).expect("text")
    }

    #[test]
    fn log_tail_is_limited_in_lines_and_bytes() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("0.log");
        assert_eq!(read_tail(&path, 1000, 9, 99), "", "the log does not exist");
        std::fs::write(&path, LOG).expect("written");
        assert_eq!(read_tail(&path, 1000, 9, 99), "one\ntwo\nthree\n");
        assert_eq!(read_tail(&path, 1000, 1, 99), "three\n");
        assert_eq!(read_tail(&path, 1000, 9, 4), "ree\n");
    }

    #[tokio::test]
    async fn log_options_select_the_text() {
        assert_eq!(read_all(LogOptions::default()).await, "one\ntwo\nthree\n");
        assert_eq!(read_all(LogOptions { tail: Some(1), ..LogOptions::default() }).await, "three\n");
        assert_eq!(read_all(LogOptions { tail: Some(0), ..LogOptions::default() }).await, "");
        assert_eq!(
            read_all(LogOptions { tail: Some(9), ..LogOptions::default() }).await,
            "one\ntwo\nthree\n"
        );
        let since = Some("2026-01-01T00:00:03Z".parse().expect("a time"));
        assert_eq!(read_all(LogOptions { since, ..LogOptions::default() }).await, "three\n");
        assert_eq!(read_all(LogOptions { limit_bytes: Some(5), ..LogOptions::default() }).await, "one\nt");
        let stamped = read_all(LogOptions { timestamps: true, tail: Some(1), ..LogOptions::default() }).await;
        assert_eq!(stamped, "2026-01-01T00:00:03.0Z three\n");
        let stamped = read_all(LogOptions { timestamps: true, ..LogOptions::default() }).await;
        let expected =
            "2026-01-01T00:00:01.0Z one\n2026-01-01T00:00:02.0Z two\n2026-01-01T00:00:03.0Z three\n";
        assert_eq!(stamped, expected, "a split line has one timestamp");
        assert_eq!(read_all(LogOptions { follow: true, ..LogOptions::default() }).await, "one\ntwo\nthree\n");
    }

    /// Writes a record as the shim does. Returns the text for the user.
    fn write(log: &mut File, text: &str) -> String {
        writeln!(log, "2026-01-01T00:00:01.0Z stdout F {text}").expect("written");
        format!("{text}\n")
    }

    #[tokio::test(start_paused = true)]
    async fn followed_log_survives_rotation() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("3.log");
        let (sender, mut receiver) = mpsc::channel(1);
        let has_ended = Arc::new(AtomicBool::new(false));
        let mut log = File::create(&path).expect("created");
        let ended_flag = has_ended.clone();
        let followed = path.clone();
        let options = LogOptions { follow: true, ..LogOptions::default() };
        let task = tokio::spawn(stream_log(followed, options, sender, move || {
            let ended_flag = ended_flag.clone();
            Box::pin(async move { ended_flag.load(Ordering::SeqCst) })
        }));
        let mut found = Vec::new();
        let mut until = async |expected: &str| {
            while found.len() < expected.len() {
                found.extend(receiver.recv().await.expect("more"));
            }
            assert_eq!(String::from_utf8_lossy(&found), expected);
        };
        let mut expected = String::new();
        for number in 0..3 {
            expected.push_str(&write(&mut log, &format!("read {number}")));
            until(&expected).await;
            // The reader has not seen this line when the log is rotated.
            expected.push_str(&write(&mut log, &format!("late {number}")));
            std::fs::rename(&path, dir.path().join("3.log.1")).expect("rotated");
            log = File::create(&path).expect("created");
            expected.push_str(&write(&mut log, &format!("new {number}")));
            until(&expected).await;
        }
        has_ended.store(true, Ordering::SeqCst);
        assert_eq!(receiver.recv().await, None);
        task.await.expect("it ends");
        assert_eq!(find_run_log(dir.path(), false), Some(path));
    }

    #[test]
    fn rotated_files_are_not_runs() {
        assert_eq!(parse_attempt(Path::new("/logs/12.log")), Some(12));
        assert_eq!(parse_attempt(Path::new("/logs/12.log.1")), None);
    }
}
