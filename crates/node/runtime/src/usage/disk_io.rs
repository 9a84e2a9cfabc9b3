//! Reads what a cgroup has read from each disk and written to it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The totals for one disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DiskIo {
    /// Read operations.
    pub reads: u64,
    /// Write operations.
    pub writes: u64,
    /// Bytes read.
    pub read_bytes: u64,
    /// Bytes written.
    pub written_bytes: u64,
}

/// By the path of the device, or else its number. The folder is of cgroup v2, or of the controller `blkio`.
pub(super) fn read(folder: &Path) -> BTreeMap<String, DiskIo> {
    let mut disks = BTreeMap::<_, DiskIo>::new();
    for file in ["io.stat", "blkio.throttle.io_serviced", "blkio.throttle.io_service_bytes"] {
        // `8:0 rbytes=1 wbytes=2`, or `8:0 Read 1`.
        for line in fs::read_to_string(folder.join(file)).unwrap_or_default().lines() {
            let mut words = line.split([' ', '=']);
            let device = words.next().unwrap_or_default();
            while let (Some(key), Some(Ok(value))) = (words.next(), words.next().map(str::parse::<u64>)) {
                let disk = disks.entry(device.to_owned()).or_default();
                match (key, file.ends_with("bytes")) {
                    ("rbytes", _) | ("Read", true) => disk.read_bytes = value,
                    ("wbytes", _) | ("Write", true) => disk.written_bytes = value,
                    ("rios" | "Read", _) => disk.reads = value,
                    ("wios" | "Write", _) => disk.writes = value,
                    _ => {}
                }
            }
        }
    }
    disks.into_iter().map(|(number, disk)| (device_path(&number).unwrap_or(number), disk)).collect()
}

fn device_path(number: &str) -> Option<String> {
    let device = fs::read_link(Path::new("/sys/dev/block").join(number)).ok()?;
    Some(format!("/dev/{}", device.file_name()?.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_kinds_of_cgroups_are_read() {
        for files in [
            &[("io.stat", "0:9 rbytes=30 wbytes=40 rios=1 wios=2 dbytes=0\n")][..],
            &[
                ("blkio.throttle.io_serviced", "0:9 Read 1\n0:9 Write 2\nTotal 3\n"),
                ("blkio.throttle.io_service_bytes", "0:9 Read 30\n0:9 Write 40\n"),
            ],
        ] {
            let dir = tempfile::tempdir().expect("a folder");
            files.iter().for_each(|(name, text)| fs::write(dir.path().join(name), text).expect("written"));
            let expected = DiskIo { reads: 1, writes: 2, read_bytes: 30, written_bytes: 40 };
            assert_eq!(read(dir.path()), [("0:9".to_owned(), expected)].into());
        }
    }
}
