//! What the segments hold after power losses, damage and reuse.

use std::fs;
use std::path::PathBuf;

use openraft::EntryPayload;
use openraft::entry::RaftEntry;

use super::*;
use crate::log::sector::SECTOR_BYTES;
use crate::types::{Command, log_id};

fn entry(term: u64, index: u64, bytes: usize) -> Entry {
    Entry::new(log_id(term, index), EntryPayload::Normal(Command(vec![(term + index) as u8; bytes].into())))
}

fn open(dir: &Path) -> Result<WriteAheadLog, DatabaseError> {
    WriteAheadLog::open(dir, RecordCipher::default())
}

fn append(wal: &mut WriteAheadLog, entry: &Entry) {
    wal.write(LogPositions { last: Some(entry.log_id), ..wal.positions() }, [entry]).expect("written");
}

fn entries(wal: &WriteAheadLog) -> Vec<Entry> {
    wal.positions().indexes().flat_map(|index| wal.reader().read(index..index + 1).expect("read")).collect()
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> =
        fs::read_dir(dir).expect("a folder").map(|file| file.expect("listed").path()).collect();
    paths.sort();
    paths
}

/// A log of one sector for entry 0 and four for entry 1. Returns its file and those bytes.
fn two_batches(dir: &Path) -> (PathBuf, Vec<u8>) {
    let mut wal = open(dir).expect("opens");
    append(&mut wal, &entry(1, 0, 10));
    append(&mut wal, &entry(1, 1, 1_800));
    assert_eq!(wal.offset as usize, 5 * SECTOR_BYTES);
    let path = files(dir).swap_remove(0);
    let bytes = fs::read(&path).expect("read")[..5 * SECTOR_BYTES].to_vec();
    (path, bytes)
}

#[test]
fn any_part_of_the_last_batch_may_be_lost() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (path, intact) = two_batches(dir.path());
    for lost_sectors in 1..16 {
        let mut bytes = intact.clone();
        let sectors = bytes.chunks_mut(SECTOR_BYTES).skip(1).enumerate();
        sectors.filter(|(number, _)| lost_sectors >> number & 1 == 1).for_each(|(_, sector)| sector.fill(0));
        fs::write(&path, bytes).expect("written");
        assert_eq!(entries(&open(dir.path()).expect("opens")), [entry(1, 0, 10)], "{lost_sectors:04b}");
        assert!(
            fs::read(&path).expect("read")[SECTOR_BYTES..].iter().all(|byte| *byte == 0),
            "the rest is erased"
        );
        append(&mut open(dir.path()).expect("opens"), &entry(2, 1, 600));
        assert_eq!(entries(&open(dir.path()).expect("opens")), [entry(1, 0, 10), entry(2, 1, 600)]);
    }
}

#[test]
fn flipped_bit_is_damage_also_in_the_last_batch() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (path, intact) = two_batches(dir.path());
    for byte in (0..intact.len()).step_by(7) {
        let mut bytes = intact.clone();
        bytes[byte] ^= 1 << (byte % 8);
        fs::write(&path, &bytes).expect("written");
        let place = if byte < SECTOR_BYTES { "at its start" } else { "after entry 0" };
        let expected = format!("the log has lost acknowledged writes {place}: a sector fails its checksum");
        assert_eq!(open(dir.path()).err().expect("damage").to_string(), expected);
        assert_eq!(fs::read(&path).expect("read"), bytes, "a damaged log is not changed");
    }
}

#[test]
fn blank_sector_before_a_later_batch_is_damage() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (path, mut bytes) = two_batches(dir.path());
    bytes[..SECTOR_BYTES].fill(0);
    fs::write(path, bytes).expect("written");
    let expected = "the log has lost acknowledged writes at its start: a part is lost";
    assert_eq!(open(dir.path()).err().expect("damage").to_string(), expected);
}

#[test]
fn lost_segment_is_damage() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut wal = open(dir.path()).expect("opens");
    (0..3).for_each(|index| append(&mut wal, &entry(1, index, 5 << 20)));
    drop(wal);
    let errors = files(dir.path()).into_iter().take(2).map(|segment| {
        let aside = segment.with_extension("aside");
        fs::rename(&segment, &aside).expect("moved");
        let error = open(dir.path()).err().expect("damage").to_string();
        fs::rename(aside, segment).expect("moved back");
        error
    });
    let expected = [
        "entry 0 of the log is missing",
        "the log has lost acknowledged writes after entry 0: a part is lost",
    ];
    assert_eq!(errors.collect::<Vec<_>>(), expected);
}

#[test]
fn purged_segments_are_reused_and_their_old_batches_ignored() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut wal = open(dir.path()).expect("opens");
    // One entry is larger than a segment.
    let numbered =
        |index| entry(1, index, if index == 5 { 9 << 20 } else { 3_000_000 - index as usize * 1_000 });
    for index in 0..16 {
        append(&mut wal, &numbered(index));
        let purged =
            wal.reader().last_before(SEGMENT_BYTES).map(|index| log_id(1, index)).or(wal.positions().purged);
        wal.write(LogPositions { purged, ..wal.positions() }, []).expect("written");
        assert!(wal.reserve_room());
        if index % 5 == 0 {
            drop(wal);
            wal = open(dir.path()).expect("opens");
        }
    }
    assert_eq!(wal.positions().indexes(), 14..16);
    assert!(entries(&wal) == [numbered(14), numbered(15)]);
    let sizes = files(dir.path()).into_iter().map(|file| fs::metadata(file).expect("a file").len());
    assert_eq!(sizes.collect::<Vec<_>>(), [SEGMENT_BYTES; 5]);
}

#[test]
fn truncated_entries_stay_gone() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut wal = open(dir.path()).expect("opens");
    let first = [0, 1, 2, 3].map(|index| entry(1, index, 700));
    let second = [1, 2].map(|index| entry(2, index, 9));
    // One batch has appends, a truncation, more appends, and another truncation.
    wal.write(LogPositions { last: Some(log_id(2, 1)), ..wal.positions() }, first.iter().chain(&second))
        .expect("written");
    let expected = [first[0].clone(), second[0].clone()];
    assert_eq!(wal.reader().read(0..9).expect("read"), expected);
    drop(wal);
    assert_eq!(open(dir.path()).expect("opens").reader().read(0..9).expect("read"), expected);
}
