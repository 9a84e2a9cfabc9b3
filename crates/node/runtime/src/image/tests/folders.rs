//! Implied folders keep the attributes that they have in the layers below.

use std::fs;
use std::os::unix::fs::MetadataExt;

use xebec_tests::skips::root_or_skip;

use super::generated_layers::GeneratedLayer;
use super::mounted_tree::MemoryStore;
use super::raw_tar::{RawEntry, TarDialect};
use crate::image::layer::MAX_DEPTH;

fn folder(path: &str, mode: u32, uid: u32) -> RawEntry {
    RawEntry { mode, uid, ..RawEntry::new(b'5', path) }
}

fn file(path: &str) -> RawEntry {
    RawEntry::new(b'0', path)
}

/// Each layer has one entry.
fn import(node: &MemoryStore, name: &str, entries: &[RawEntry]) {
    let tars = entries.iter().map(|entry| entry.encode(TarDialect::Pax));
    let layers: Vec<_> = tars.map(|tar| GeneratedLayer { blob: tar.clone(), tar, compression: "" }).collect();
    node.store.import(&node.write_archive(name, &layers), None).expect("imports");
}

fn mode_and_owner(node: &MemoryStore, name: &str, path: &str) -> (u32, u32) {
    let metadata = fs::metadata(node.mount(name).join(path)).expect("the folder exists");
    (metadata.mode() & 0o7777, metadata.uid())
}

#[test]
fn shared_layer_inherits_from_each_image_and_is_stored_once() {
    if !root_or_skip("mounts") {
        return;
    }
    let node = MemoryStore::new();
    let count = |dir| node.store.files(dir).expect("the store is readable").len();
    import(&node, "sticky", &[folder("tmp", 0o1777, 0), file("tmp/seed")]);
    import(&node, "private", &[folder("tmp", 0o700, 1000), file("tmp/seed")]);
    import(&node, "alone", &[file("tmp/seed")]);
    let found = ["sticky", "private", "alone"].map(|name| mode_and_owner(&node, name, "tmp"));
    assert_eq!(found, [(0o1777, 0), (0o700, 1000), (0o755, 0)]);
    assert!(!node.store.reclaim().expect("reclaims"));
    assert_eq!([count("layers"), count("folders"), count("tmp")], [3, 3, 0]);

    let running = node.store.find("sticky").expect("reads").expect("exists");
    assert!(node.store.lease("pod+container", &running).expect("leases"));
    assert!(["sticky", "private", "alone"].iter().all(|name| node.store.rm(name).expect("removes")));
    assert_eq!([count("layers"), count("folders")], [2, 1]);
    node.store.release("pod+").expect("releases");
    node.store.reclaim().expect("reclaims");
    assert_eq!([count("layers"), count("folders")], [0, 0]);
}

#[test]
fn layers_of_earlier_releases_inherit_too() {
    if !root_or_skip("mounts") {
        return;
    }
    let node = MemoryStore::new();
    let entries =
        [folder("tmp", 0o1777, 0), folder("srv", 0o700, 0), folder("srv", 0o755, 0), file("tmp/seed")];
    import(&node, "old", &entries);
    for entry in walkdir::WalkDir::new(node.store.root.join("layers")) {
        for note in ["trusted.xebec.implied", "trusted.xebec.summary"] {
            // Most files have no note.
            let _ = rustix::fs::removexattr(entry.as_ref().expect("is listed").path(), note);
        }
    }
    assert_eq!(["tmp", "srv"].map(|path| mode_and_owner(&node, "old", path)), [(0o1777, 0), (0o755, 0)]);
}

#[test]
fn deepest_folder_inherits() {
    if !root_or_skip("mounts") {
        return;
    }
    let node = MemoryStore::new();
    let path = "d/".repeat(MAX_DEPTH - 1);
    import(&node, "deep", &[folder(&path, 0o700, 7), file(&format!("{path}file"))]);
    assert_eq!(mode_and_owner(&node, "deep", &path), (0o700, 7));
}

#[test]
fn image_without_layers_has_an_empty_root() {
    if !root_or_skip("mounts") {
        return;
    }
    let node = MemoryStore::new();
    import(&node, "scratch", &[]);
    assert_eq!(fs::read_dir(node.mount("scratch")).expect("lists").count(), 0);
}
