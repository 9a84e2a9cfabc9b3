//! The disks of the logs. Their files are real. This remembers what each write has replaced until its file is synced,
//! so that a power loss can undo any of its sectors. Changes of folders are durable at once.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::os::fd::RawFd;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::random;
use crate::log::sector::SECTOR_BYTES;

/// The log of a simulation lies within this many bytes of its first segment, as a rule.
const WRITTEN_BYTES: usize = 256 << 10;

struct UnsyncedWrite {
    file: PathBuf,
    offset: u64,
    replaced: Vec<u8>,
}

thread_local! {
    static UNSYNCED: RefCell<Vec<UnsyncedWrite>> = const { RefCell::new(Vec::new()) };
    /// The data folders whose log fails to sync.
    static FAILING: RefCell<BTreeSet<PathBuf>> = const { RefCell::new(BTreeSet::new()) };
}

fn path_of(fd: RawFd) -> PathBuf {
    fs::read_link(format!("/proc/self/fd/{fd}")).expect("an open file")
}

/// Called before each write.
pub(super) fn record_write(fd: RawFd, offset: u64, length: usize) {
    let file = path_of(fd);
    let mut replaced = vec![0; length];
    File::open(&file).and_then(|file| file.read_at(&mut replaced, offset)).expect("readable");
    UNSYNCED.with_borrow_mut(|writes| writes.push(UnsyncedWrite { file, offset, replaced }));
}

/// Returns whether the file's writes are durable now.
pub(super) fn sync(fd: RawFd) -> bool {
    let file = path_of(fd);
    if FAILING.with_borrow(|folders| folders.iter().any(|folder| file.starts_with(folder.join("log")))) {
        return false;
    }
    UNSYNCED.with_borrow_mut(|writes| writes.retain(|write| write.file != file));
    true
}

pub(super) fn set_failing(folder: &Path, is_failing: bool) {
    FAILING.with_borrow_mut(|folders| {
        if is_failing { folders.insert(folder.to_owned()) } else { folders.remove(folder) }
    });
}

/// Undoes all, none or some of the sectors of each write that is not synced.
pub(super) fn lose_power(folder: &Path) {
    let lost: Vec<_> = UNSYNCED
        .with_borrow_mut(|writes| writes.extract_if(.., |write| write.file.starts_with(folder)).collect());
    let percent_lost = random::choose(&[0, 50, 100]);
    for write in lost.iter().rev() {
        let file = OpenOptions::new().write(true).open(&write.file).expect("a segment");
        for (offset, sector) in
            (write.offset..).step_by(SECTOR_BYTES).zip(write.replaced.chunks(SECTOR_BYTES))
        {
            if random::within(0..100) < percent_lost {
                file.write_all_at(sector, offset).expect("written");
            }
        }
        file.sync_data().expect("synced");
    }
}

/// Flips a bit in a sector of the log that is in use.
pub(super) fn flip_bit(folder: &Path) {
    let segment = folder.join("log/0000000000000000.wal");
    let file = OpenOptions::new().read(true).write(true).open(segment).expect("the first segment");
    let mut bytes = vec![0; WRITTEN_BYTES];
    file.read_exact_at(&mut bytes, 0).expect("readable");
    let sectors = bytes.chunks(SECTOR_BYTES).take_while(|sector| **sector != [0; SECTOR_BYTES]).count();
    let offset = random::within(0..sectors * SECTOR_BYTES);
    file.write_all_at(&[bytes[offset] ^ (1 << random::within(0..8))], offset as u64).expect("written");
    file.sync_data().expect("synced");
}

/// Copies a data folder without its spare segments, which the log makes again.
pub(super) fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir(to).expect("created");
    for entry in fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("readable");
        let from = entry.path();
        let to = to.join(entry.file_name());
        if from.is_dir() {
            copy_folder(&from, &to);
        } else if from.extension().is_none_or(|extension| extension != "spare") {
            fs::copy(from, to).expect("copied");
        }
    }
}
