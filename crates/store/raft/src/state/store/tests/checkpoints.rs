//! The stream of checkpoints: its size, interrupted writes, damage, and the layout of earlier releases below it.

use std::io::Write as _;

use super::*;
use crate::disk::generation;
use crate::disk::migration::tests::unpack_folders_with_events;
use crate::encryption::load_cipher;
use crate::state::chunk_store::ChunkStore;
use crate::tests::damage::incompressible;

fn ciphers() -> [RecordCipher; 2] {
    [RecordCipher::default(), RecordCipher::new(b"secret")]
}

fn write(path: &Path, cipher: &RecordCipher, operation: Operation) -> AppliedState {
    let (mut database, LoadedState { mut applied, .. }) =
        StateDatabase::open(path, cipher.clone(), QUICK).expect("opens");
    let dirty = apply_operation(&mut applied, operation).into();
    database.update(&applied, DurablePosition::default(), &dirty).expect("written");
    applied
}

fn assert_stored(path: &Path, cipher: &RecordCipher, expected: &AppliedState) {
    let found = StateDatabase::open(path, cipher.clone(), QUICK).expect("opens").1.applied.state;
    assert_same_objects(&found, &expected.state);
    assert_eq!(found.events_after("pods", 0), expected.state.events_after("pods", 0));
}

fn count_chunks(path: &Path) -> usize {
    ChunkStore::open(path, RecordCipher::default(), QUICK).expect("opens").tree().scan_prefix(b"p").count()
}

#[test]
fn only_a_plain_folder_is_compressed() {
    let chunks = ciphers().map(|cipher| {
        let dir = tempfile::tempdir().expect("temporary folder");
        write(dir.path(), &cipher, Operation::Put(key("a"), vec![b'v'; 240_000].into()));
        count_chunks(dir.path())
    });
    assert_eq!(chunks, [1, 10]);
}

#[test]
fn long_checkpoint_survives_the_freeing_of_pages() {
    for cipher in ciphers() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let applied = write(dir.path(), &cipher, Operation::Put(key("a"), incompressible(10 << 20)));
        assert_stored(dir.path(), &cipher, &applied);
    }
}

#[test]
fn interrupted_checkpoint_does_not_count() {
    for cipher in ciphers() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let applied = write(dir.path(), &cipher, Operation::Put(key("a"), "1".into()));
        let mut store = ChunkStore::open(dir.path(), cipher.clone(), QUICK).expect("opens");
        store.length = 1;
        store.write_all(&[7; 100_000]).and_then(|()| store.flush()).expect("written");
        drop(store);
        assert_stored(dir.path(), &cipher, &applied);
        assert_stored(dir.path(), &cipher, &write(dir.path(), &cipher, Operation::Put(key("b"), "2".into())));
    }
}

#[test]
fn lost_or_changed_chunk_is_damage() {
    let errors = [None, Some(b"X\x01four and more")].map(|replacement| {
        let dir = tempfile::tempdir().expect("temporary folder");
        let cipher = RecordCipher::default();
        write(dir.path(), &cipher, Operation::Put(key("a"), incompressible(100_000)));
        let mut store = ChunkStore::open(dir.path(), cipher.clone(), QUICK).expect("opens");
        store.tree().fetch_and_update(b"p\0\0\0\0\0\0\0\x02", |_| replacement).expect("changed");
        store.flush().expect("flushed");
        drop(store);
        StateDatabase::open(dir.path(), cipher, QUICK).err().expect("damage").to_string()
    });
    assert_eq!(
        errors,
        ["chunk 2 of the state is missing", "chunk 2 of the state: a record fails its checksum"]
    );
}

#[tokio::test]
async fn checkpoints_continue_the_layout_of_earlier_releases() {
    let root = tempfile::tempdir().expect("temporary folder");
    unpack_folders_with_events(root.path());
    let config = root.path().join("encryption.yaml");
    let config_map = |name| Key::new("configmaps", "default", name);
    for dir in ["plain", "encrypted"].map(|name| root.path().join(name)) {
        let cipher = load_cipher(&dir, Some(config.as_path())).await.expect("the key fits");
        let [_, path] = generation::folders(&dir, &cipher);
        assert_eq!(count_chunks(&path), 0);
        let released = StateDatabase::open(&path, cipher.clone(), QUICK).expect("opens").1.applied.state;
        let kept = released.get(&config_map("kept")).expect("stored");
        assert!(kept.value.len() > 30_000);
        let events = released.events_after("configmaps", kept.revision).expect("events are retained");
        assert!(events.iter().any(|event| event.key == config_map("gone")));

        write(&path, &cipher, Operation::Put(config_map("changed"), "2".into()));
        let applied = write(&path, &cipher, Operation::Delete(config_map("gone")));
        assert_stored(&path, &cipher, &applied);
        let found = StateDatabase::open(&path, cipher.clone(), QUICK).expect("opens").1.applied.state;
        assert_eq!(
            found.events_after("configmaps", kept.revision).expect("retained").len(),
            events.len() + 2
        );
    }
}

#[tokio::test]
async fn old_versions_leave_the_disk_however_well_they_compress() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, LoadedState { mut applied, .. }) = open_state(dir.path(), DurablePosition::default());
    for round in 0..10 {
        let dirty = apply_operation(&mut applied, Operation::Put(key("a"), vec![round; 1 << 20].into()));
        store.write_behind(applied.clone(), dirty);
        store.observer().wait_written().await.expect("written");
    }
    drop(store);
    let bytes =
        StateDatabase::open(dir.path(), RecordCipher::default(), QUICK).expect("opens").0.checkpoint_bytes();
    assert!(bytes < 12 << 20, "{bytes} of the 19 MiB that were written");
    assert_stored(dir.path(), &RecordCipher::default(), &applied);
}
