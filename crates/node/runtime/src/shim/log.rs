//! The log file of a container in CRI format: `2026-11-24T10:00:00.000000000Z stdout F a line`.
//!
//! Lines over 16 KiB are split into parts with the tag `P`, and a last part with the tag `F`. Each
//! record is written with a single call, so that readers see only complete records.
//! A full file is renamed to `<name>.1`, that one to `<name>.2`, and the oldest is replaced.
//!
//! Output that would take the last of the disk is dropped, and the log says so once there is room again.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::{LogRotation, check_disk_headroom};

/// The maximum length of a record's content.
const MAX_RECORD_BYTES: usize = 16 << 10;

/// The log of one container.
#[derive(Debug)]
pub(super) struct CriLog {
    path: PathBuf,
    file: File,
    /// The size of the records that were dropped since the last write.
    dropped_bytes: usize,
    rotation: LogRotation,
    /// The incomplete line of each stream.
    partial: [Vec<u8>; 2],
}

/// The names of the streams by index.
const STREAMS: [&str; 2] = ["stdout", "stderr"];

impl CriLog {
    /// Opens the log. Creates the file and its directory if necessary.
    pub(super) fn open(path: &Path, rotation: LogRotation) -> io::Result<CriLog> {
        let file = open_append(path)?;
        Ok(CriLog { path: path.to_owned(), file, dropped_bytes: 0, rotation, partial: Default::default() })
    }

    /// Adds output of a stream (0 is stdout, 1 is stderr) and writes all complete lines.
    pub(super) fn push(&mut self, stream: usize, bytes: &[u8], now: Timestamp) -> io::Result<()> {
        let mut records = Vec::new();
        let start = record_start(stream, now);
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let line = &mut self.partial[stream];
            let (content, ended) = match piece.split_last() {
                Some((b'\n', content)) => (content, true),
                _ => (piece, false),
            };
            line.extend_from_slice(content);
            while line.len() > MAX_RECORD_BYTES {
                let rest = line.split_off(MAX_RECORD_BYTES);
                record(&mut records, &start, b'P', line);
                *line = rest;
            }
            if ended {
                record(&mut records, &start, b'F', line);
                line.clear();
            }
        }
        self.write(&records, now)
    }

    /// Writes incomplete lines as partial records, so that readers add no line end.
    pub(super) fn finish(&mut self, now: Timestamp) -> io::Result<()> {
        let mut records = Vec::new();
        for (stream, line) in std::mem::take(&mut self.partial).into_iter().enumerate() {
            if !line.is_empty() {
                record(&mut records, &record_start(stream, now), b'P', &line);
            }
        }
        self.write(&records, now)
    }

    fn write(&mut self, records: &[u8], now: Timestamp) -> io::Result<()> {
        if records.is_empty() {
            return Ok(());
        }
        self.append(records, now).inspect_err(|_| self.dropped_bytes += records.len())
    }

    fn append(&mut self, records: &[u8], now: Timestamp) -> io::Result<()> {
        let open = self.file.metadata()?;
        if !fs::metadata(&self.path).is_ok_and(|named| named.ino() == open.ino()) {
            // Somebody has deleted or moved the file.
            self.file = open_append(&self.path)?;
        } else if open.len() > self.rotation.max_file_bytes {
            self.rotate()?;
        }
        check_disk_headroom(&self.path, records.len() as u64)?;
        if self.dropped_bytes > 0 {
            let text = format!(
                "xebec: {} bytes of this log are lost: the node's disk did not take them",
                self.dropped_bytes
            );
            let mut notice = Vec::new();
            record(&mut notice, &record_start(1, now), b'F', text.as_bytes());
            self.file.write_all(&notice)?;
            self.dropped_bytes = 0;
        }
        self.file.write_all(records)
    }

    fn rotate(&mut self) -> io::Result<()> {
        let older = |number: u32| {
            let mut name = self.path.clone().into_os_string();
            name.push(format!(".{number}"));
            PathBuf::from(name)
        };
        let oldest = self.rotation.max_files.max(2) - 1;
        let first_free = (1..oldest).find(|number| !older(*number).exists()).unwrap_or(oldest);
        for number in (1..first_free).rev() {
            fs::rename(older(number), older(number + 1))?;
        }
        // Somebody may have deleted it to make room.
        xebec_files::if_found(fs::rename(&self.path, older(1)))?;
        self.file = open_append(&self.path)?;
        Ok(())
    }
}

fn open_append(path: &Path) -> io::Result<File> {
    // The pod's folder is behind a link, through which it cannot be created.
    if let Some(link) = path.ancestors().skip(1).find(|folder| folder.is_symlink() && !folder.exists()) {
        fs::create_dir(link.with_file_name(fs::read_link(link)?))?;
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    File::options().create(true).append(true).mode(0o640).open(path)
}

/// The time and the stream, which all records of one read share.
fn record_start(stream: usize, now: Timestamp) -> String {
    format!("{now:.9} {} ", STREAMS[stream])
}

fn record(out: &mut Vec<u8>, start: &str, tag: u8, content: &[u8]) {
    out.extend_from_slice(start.as_bytes());
    out.extend_from_slice(&[tag, b' ']);
    out.extend_from_slice(content);
    out.push(b'\n');
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_tests::skips::root_or_skip;
    use xebec_tests::small_disk::SmallDisk;

    use super::*;

    #[test]
    fn a_deleted_log_returns_with_its_next_line() {
        let dir = tempfile::tempdir().expect("a folder");
        std::os::unix::fs::symlink("pod", dir.path().join("uid")).expect("linked");
        let path = dir.path().join("uid/web/0.log");
        let mut log = CriLog::open(&path, LogRotation::default()).expect("opened");
        for name in ["pod/web/0.log", "pod/web", "pod"] {
            let deleted = dir.path().join(name);
            fs::remove_file(&deleted).or_else(|_| fs::remove_dir_all(&deleted)).expect("removed");
            log.push(0, b"kept\n", Timestamp::UNIX_EPOCH).expect("written");
            assert!(fs::read_to_string(&path).expect(name).ends_with("F kept\n"));
        }
    }

    #[test]
    fn a_log_leaves_the_end_of_the_disk_and_reports_the_gap() {
        if !root_or_skip("a small file system") {
            return;
        }
        let disk = SmallDisk::mount(4);
        let path = disk.path().join("0.log");
        let mut log = CriLog::open(&path, LogRotation::default()).expect("opened");
        disk.fill(100);
        log.push(0, b"lost\n", Timestamp::UNIX_EPOCH).expect_err("only headroom is left");
        disk.free();
        log.push(0, b"kept\n", Timestamp::UNIX_EPOCH).expect("written");
        expect![[r"
            1970-01-01T00:00:00.000000000Z stderr F xebec: 45 bytes of this log are lost: the node's disk did not take them
            1970-01-01T00:00:00.000000000Z stdout F kept
        "]]
        .assert_eq(&fs::read_to_string(path).expect("it exists"));
    }

    #[test]
    fn records_follow_the_cri_format() {
        let dir = tempfile::tempdir().expect("tempdir");
        let path = dir.path().join("deep/0.log");
        let now = Timestamp::from_nanosecond(1_767_225_600_000_000_042).expect("in range");
        let mut log = CriLog::open(&path, LogRotation::default()).expect("opens");
        log.push(0, b"one\ntw", now).expect("writes");
        log.push(1, b"other\n\n", now).expect("writes");
        log.push(0, b"o\nrest", now).expect("writes");
        log.finish(now).expect("writes");
        let long = vec![b'x'; MAX_RECORD_BYTES + 3];
        log.push(0, &[long.as_slice(), b"\n"].concat(), now).expect("writes");
        let text = fs::read_to_string(&path).expect("reads").replace(&"x".repeat(MAX_RECORD_BYTES), "X");
        expect![[r#"
            2026-01-01T00:00:00.000000042Z stdout F one
            2026-01-01T00:00:00.000000042Z stderr F other
            2026-01-01T00:00:00.000000042Z stderr F 
            2026-01-01T00:00:00.000000042Z stdout F two
            2026-01-01T00:00:00.000000042Z stdout P rest
            2026-01-01T00:00:00.000000042Z stdout P X
            2026-01-01T00:00:00.000000042Z stdout F xxx
        "#]]
        .assert_eq(&text);
    }

    #[test]
    fn rotation_keeps_the_newest_files() {
        for (max_files, expected) in [(0, "ed"), (2, "ed"), (4, "edcb"), (9, "edcba")] {
            let dir = tempfile::tempdir().expect("tempdir");
            let rotation = LogRotation { max_file_bytes: 1, max_files };
            let mut log = CriLog::open(&dir.path().join("0.log"), rotation).expect("opens");
            for line in ["a\n", "b\n", "c\n", "d\n", "e\n"] {
                log.push(0, line.as_bytes(), Timestamp::UNIX_EPOCH).expect("writes");
            }
            let names = ["0.log", "0.log.1", "0.log.2", "0.log.3", "0.log.4"];
            let text: String =
                names.iter().flat_map(|name| fs::read_to_string(dir.path().join(name))).collect();
            let letters: String = text.lines().filter_map(|line| line.chars().last()).collect();
            assert_eq!(letters, expected, "{max_files} files");
        }
    }
}
