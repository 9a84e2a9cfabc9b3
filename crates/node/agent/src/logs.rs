//! Reads container logs in the CRI format: `TIME STREAM P|F TEXT`, one log for each run.
//!
//! Logs are read in batches, so that the memory use does not depend on their size. A log begins in its oldest
//! rotated file. Its files stay open, so a rotation during the read loses and repeats nothing.

pub(crate) mod kubelet_layout;
mod rotated_files;
pub(crate) mod rotation_config;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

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

/// A shim creates a deleted log only with the next line. Until then, the log of the run before would pass for it.
pub(crate) fn create_if_deleted(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    File::options().create(true).append(true).mode(0o640).open(path).map(drop)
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
    has_ended: impl FnMut() -> bool,
) {
    if let Err(error) = follow(&path, &options, &out, has_ended).await {
        tracing::debug!(path = %path.display(), %error, "failed to read container log");
    }
}

async fn follow(
    path: &Path,
    options: &LogOptions,
    out: &mpsc::Sender<Vec<u8>>,
    mut has_ended: impl FnMut() -> bool,
) -> io::Result<()> {
    let mut log = LogReader::open(path)?;
    if options.tail.is_some() || options.since.is_some() {
        let tail = options.tail;
        let since = options.since;
        // The search may read every file.
        let search = move || log.seek_to_first_match(tail, since).map(|()| log);
        log = tokio::task::spawn_blocking(search).await??;
    }
    let mut remaining_bytes = options.limit_bytes.unwrap_or(u64::MAX);
    loop {
        // Checked before the read, so that nothing is lost that the run wrote last.
        let had_ended = !options.follow || has_ended();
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

/// The open files of a log and the position in them.
struct LogReader {
    path: PathBuf,
    file: BufReader<File>,
    /// The files that follow, the oldest first.
    newer: VecDeque<File>,
    /// The start of a line that is not complete yet.
    partial: Vec<u8>,
    /// The last record was partial: the next one continues its line.
    is_continued: bool,
}

impl LogReader {
    /// Opens a log at its start.
    fn open(path: &Path) -> io::Result<Self> {
        let mut newer = rotated_files::open_after(path, None)?;
        let file = BufReader::new(newer.pop_front().ok_or(io::ErrorKind::NotFound)?);
        Ok(Self { path: path.to_owned(), file, newer, partial: Vec::new(), is_continued: false })
    }

    /// Moves from the start to the first record that matches. Reads only the files that it needs, the newest
    /// first.
    fn seek_to_first_match(&mut self, tail: Option<usize>, since: Option<Timestamp>) -> io::Result<()> {
        let mut wanted = tail.unwrap_or(usize::MAX);
        let mut older = std::mem::take(&mut self.newer);
        while let Some(mut file) = older.pop_back() {
            let (offset, count) = find_last_matches(&file, wanted, since)?;
            file.seek(SeekFrom::Start(offset))?;
            wanted -= count;
            if offset > 0 || wanted == 0 {
                self.file = BufReader::new(file);
                return Ok(());
            }
            self.newer.push_front(file);
        }
        let (offset, _) = find_last_matches(self.file.get_ref(), wanted, since)?;
        self.file.seek(SeekFrom::Start(offset)).map(drop)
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
                None if text.is_empty() && self.advance()? => {}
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

    /// Continues with the next file, if there is one. Returns whether there may be more to read.
    fn advance(&mut self) -> io::Result<bool> {
        if self.newer.is_empty() {
            self.newer = rotated_files::open_after(&self.path, Some(self.file.get_ref()))?;
        }
        // The current file may have grown before it was rotated.
        if !self.file.fill_buf()?.is_empty() {
            return Ok(true);
        }
        let Some(next) = self.newer.pop_front() else { return Ok(false) };
        self.file = BufReader::new(next);
        self.partial.clear();
        Ok(true)
    }
}

/// Finds up to `limit` of a file's last records that are not older than `since`. Returns the offset of the
/// first one, or else of the end, and their number.
fn find_last_matches(file: &File, limit: usize, since: Option<Timestamp>) -> io::Result<(u64, usize)> {
    let mut reader = BufReader::new(file);
    let mut line = Vec::new();
    let mut offset = 0;
    let mut starts = VecDeque::new();
    while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        if is_since(&line, since) {
            starts.push_back(offset);
        }
        if starts.len() > limit {
            starts.pop_front();
        }
        offset += line.len() as u64;
        line.clear();
    }
    Ok((starts.front().copied().unwrap_or(offset), starts.len()))
}

/// The end of a log as the container wrote it, limited in lines and bytes.
pub(crate) fn read_tail(path: &Path, window: u64, lines: usize, bytes: usize) -> String {
    // A missing log counts as empty.
    let text = read_tail_lines(path, window, lines).unwrap_or_default();
    String::from_utf8_lossy(&text[text.len().saturating_sub(bytes)..]).into_owned()
}

fn read_tail_lines(path: &Path, window: u64, lines: usize) -> io::Result<Vec<u8>> {
    let mut log = LogReader::open(path)?;
    if let Some(newest) = log.newer.pop_back() {
        log.file = BufReader::new(newest);
    }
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
mod tests;
