//! Malformed layers fail or stay within their directory.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::image::pack::{append, file_header};

/// Unpacks entries, given as type, path and link target, next to a file that must stay untouched.
fn unpack_entries(entries: &[(EntryType, &str, &str)]) -> io::Result<TempDir> {
    let mut tar = tar::Builder::new(Vec::new());
    for (kind, path, target) in entries {
        let mut header = file_header(0, 0o644);
        header.set_entry_type(*kind);
        header.set_uid(Uid::current().as_raw().into());
        header.set_gid(Gid::current().as_raw().into());
        // `set_path` refuses `..`.
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        header.set_link_name_literal(target).expect("the target fits");
        header.set_cksum();
        tar.append(&header, io::empty()).expect("appends");
    }
    let scratch = TempDir::new().expect("tempdir");
    let (dir, neighbor) = (scratch.path().join("layer"), scratch.path().join("neighbor"));
    fs::create_dir(&dir).expect("mkdir");
    fs::write(&neighbor, "intact").expect("write");
    let unpacked = unpack(tar.into_inner().expect("finishes").as_slice(), &dir);
    assert_eq!(fs::read_to_string(neighbor).expect("the neighbor exists"), "intact");
    assert_eq!(fs::read_dir(&scratch).expect("reads").count(), 2);
    unpacked.map(|_| scratch)
}

#[test]
fn paths_and_links_stay_within_the_layer() {
    unpack_entries(&[(EntryType::Regular, "../neighbor", "")]).expect("unpacks");
    unpack_entries(&[(EntryType::Symlink, "up", ".."), (EntryType::Regular, "up/neighbor", "")])
        .expect("unpacks");
    unpack_entries(&[(EntryType::Link, "link", "../neighbor")]).expect_err("the target is not in the layer");
}

#[test]
fn whiteout_cannot_remove_the_parent_directory() {
    for name in [".wh...", ".wh.."] {
        unpack_entries(&[(EntryType::Regular, name, "")]).expect_err("the whiteout is refused");
    }
}

#[test]
fn dangling_links_are_followed_but_not_in_a_cycle() {
    let unpack_link =
        |target| unpack_entries(&[(EntryType::Symlink, "a", target), (EntryType::Regular, "a/x/file", "")]);
    assert!(unpack_link("b/c").expect("unpacks").path().join("layer/b/c/x/file").exists());
    unpack_link("missing/../a/b").expect_err("the cycle is refused");
}

#[test]
fn headers_are_bounded() {
    let mut tar = tar::Builder::new(Vec::new());
    append(&mut tar, &"x".repeat(MAX_HEADER_BYTES as usize), b"").expect("appends");
    let dir = TempDir::new().expect("tempdir");
    let error = extract(tar.into_inner().expect("finishes").as_slice(), dir.path()).expect_err("is refused");
    assert_eq!(error.to_string(), "a tar header is too long");
}
