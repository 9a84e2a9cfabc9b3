//! Folders of a release get the current format, also when that is interrupted.

use std::fs;

use prost::Message as _;
use tempfile::TempDir;
use xebec_state::Key;
use xebec_tests::skips::root_or_skip;
use xebec_tests::small_disk::SmallDisk;

use super::*;
use crate::disk::database::{self, CHUNK_PAYLOAD_BYTES};
use crate::disk::sled_log::{PURGED, TREE, VOTE, entry_key};
use crate::tests::damage::entry;
use crate::types::{entry_to_wire, log_id, log_id_to_wire};

/// Release 0.1.0 wrote this folder, and was killed right after it stored the ConfigMap `last`.
pub(crate) fn unpack_released_folder(dir: &Path) {
    unpack(include_bytes!("folder-0.1.0.tar.zst"), dir);
}

/// Release 0.2.0 wrote the folders `plain` and `encrypted`. The second opens with `encryption.yaml`. Each has the
/// ConfigMaps `kept`, of two chunks, `changed` and `gone` in the namespace `default`, created in this order.
pub(crate) fn unpack_folders_with_events(dir: &Path) {
    unpack(include_bytes!("folders-0.2.0.tar.zst"), dir);
}

fn unpack(archive: &[u8], dir: &Path) {
    tar::Archive::new(zstd::Decoder::new(archive).expect("zstd")).unpack(dir).expect("unpacked");
}

fn identity(dir: &Path) -> Identity {
    Identity::load(dir, "m1").expect("valid").expect("exists")
}

fn upgrade(dir: &Path) -> Result<(), StartError> {
    upgrade_folder(dir, "m1", &RecordCipher::default(), &mut identity(dir))
}

fn assert_has_last_write(dir: &Path) {
    let state =
        crate::read_stopped_state(dir, "m1", &RecordCipher::default(), &identity(dir)).expect("opens").state;
    assert!(state.get(&Key::new("configmaps", "harbour", "last")).is_some());
}

#[test]
fn released_folder_is_converted() {
    let root = tempfile::tempdir().expect("temporary folder");
    let dir = root.path();
    unpack_released_folder(dir);
    // So every object is only in the log.
    fs::remove_dir_all(dir.join("state")).expect("removed");
    let layout =
        || (identity(dir).format, dir.join("log/db").exists(), segments::has_segments(&dir.join("log")));
    assert_has_last_write(dir);
    assert_eq!(layout(), (1, true, false), "reading converts nothing");
    upgrade(dir).expect("converted");
    generation::remove_others(dir, &RecordCipher::default()).expect("removed");
    assert_eq!(layout(), (3, false, true));
    assert_has_last_write(dir);
}

#[test]
fn leftovers_of_an_interrupted_conversion_do_not_count() {
    let root = tempfile::tempdir().expect("temporary folder");
    let dir = root.path();
    unpack_released_folder(dir);
    fs::write(dir.join("log/0000000000000007.wal"), [7; 4096]).expect("written");
    upgrade(dir).expect("converted");
    fs::write(dir.join("log/db"), "half written, or half deleted").expect("written");
    upgrade(dir).expect("has the format");
    assert_has_last_write(dir);
}

#[test]
fn full_disk_leaves_the_old_format() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(48);
    unpack_released_folder(disk.path());
    for free_kib in [0, 100, 5_000] {
        disk.fill(free_kib);
        let message = upgrade(disk.path()).expect_err("no room").to_string();
        assert!(message.ends_with("free up space and restart"), "{message}");
        assert_eq!(
            (identity(disk.path()).format, segments::has_segments(&disk.path().join("log"))),
            (1, false)
        );
        disk.free();
    }
    upgrade(disk.path()).expect("converted");
    assert_has_last_write(disk.path());
}

/// A log in sled with entries 0 to 59, after a change to its records.
fn edited_log(change: impl FnOnce(&sled::Tree)) -> (TempDir, Result<SledLog, DatabaseError>) {
    let dir = tempfile::tempdir().expect("temporary folder");
    let cipher = RecordCipher::default();
    {
        let db = database::open(dir.path()).expect("opens");
        let tree = db.open_tree(TREE).expect("created");
        for index in 0..60 {
            let bytes = entry_to_wire(&entry(index)).encode_to_vec();
            let count = bytes.len().div_ceil(CHUNK_PAYLOAD_BYTES) as u32;
            for (number, part) in (0..).zip(bytes.chunks(CHUNK_PAYLOAD_BYTES)) {
                let key = database::chunk_key(&entry_key(index), number);
                tree.insert(&key, database::seal_chunk(&cipher, &key, count, part)).expect("inserted");
            }
        }
        change(&tree);
        db.flush().expect("flushed");
    }
    let log = SledLog::open(dir.path(), cipher);
    (dir, log)
}

fn remove_chunk(tree: &sled::Tree, index: u64, chunk: u32) {
    tree.remove(database::chunk_key(&entry_key(index), chunk)).expect("removed").expect("exists");
}

#[test]
fn interrupted_changes_of_a_sled_log_are_completed() {
    let (_dir, log) = edited_log(|tree| {
        // Entry 59 has three chunks, and the last one was not written.
        remove_chunk(tree, 59, 2);
        // A purge recorded its position, but deleted only some entries.
        tree.insert(PURGED, database::seal(&log_id_to_wire(&log_id(1, 9)).encode_to_vec()))
            .expect("inserted");
        remove_chunk(tree, 0, 0);
    });
    let log = log.expect("opens");
    assert_eq!(log.read(log.positions.indexes()).expect("read"), (10..=58).map(entry).collect::<Vec<_>>());
}

#[test]
fn missing_part_of_a_sled_log_is_damage() {
    let changes: [fn(&sled::Tree); 3] = [
        |tree| remove_chunk(tree, 30, 0),
        |tree| remove_chunk(tree, 9, 1),
        |tree| drop(tree.insert(VOTE, b"X\x01four").expect("inserted")),
    ];
    assert_eq!(
        changes.map(|change| edited_log(change).1.err().expect("damage").to_string()),
        [
            "entry 30 of the log is missing, found entry 31",
            "chunk 1 of an entry of the log is lost",
            "the log's mvote: a record fails its checksum",
        ]
    );
}
