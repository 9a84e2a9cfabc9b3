//! Malformed layers fail or stay within their directory, and small ones do not multiply.

use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::process::Command;

use nix::unistd::{Gid, Uid};
use tar::EntryType;
use tempfile::TempDir;
use xebec_tests::child_process::expect_success;
use xebec_tests::skips::root_or_skip;

use super::*;
use crate::image::pack::file_header;
use crate::image::tests::raw_tar::{RawEntry, TarDialect, pax_record};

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
    let dir = scratch.path().join("layer");
    let neighbor = scratch.path().join("neighbor");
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

fn unpack_bytes(bytes: &[u8]) -> Result<TempDir, String> {
    let dir = TempDir::new().expect("tempdir");
    unpack(bytes, dir.path()).map(|_| dir).map_err(|error| error.to_string())
}

fn own_entry(type_flag: u8, path: &str) -> RawEntry {
    RawEntry { uid: Uid::current().as_raw(), gid: Gid::current().as_raw(), ..RawEntry::new(type_flag, path) }
}

fn archive(entries: &[RawEntry]) -> Vec<u8> {
    entries.iter().flat_map(|entry| entry.encode(TarDialect::Pax)).collect()
}

#[test]
fn archive_may_end_anywhere_after_its_last_content() {
    let whole =
        [archive(&[RawEntry { content: b"abc".into(), ..own_entry(b'0', "file") }]), vec![0; 1024]].concat();
    for length in [515, 600, 1024, 1536, 2048] {
        let dir = unpack_bytes(&whole[..length]).expect("unpacks");
        assert_eq!(fs::read(dir.path().join("file")).expect("exists"), b"abc");
    }
    for length in [100, 512, 514] {
        assert!(unpack_bytes(&whole[..length]).expect_err("is refused").ends_with("is truncated"));
    }
    unpack_bytes(&[&whole[..1536], &whole].concat())
        .expect_err("entries after one empty block must not be lost");
}

#[test]
fn capability_may_contain_a_line_feed() {
    if !root_or_skip("file capabilities") {
        return;
    }
    let capability = [b"\x01\0\0\x02\x0a".as_slice(), &[0; 15]].concat();
    let records = pax_record("SCHILY.xattr.security.capability", &capability);
    let dir =
        unpack_bytes(&archive(&[RawEntry { records, ..RawEntry::new(b'0', "ping") }])).expect("unpacks");
    let mut value = [0_u8; 20];
    rustix::fs::getxattr(dir.path().join("ping"), "security.capability", &mut value[..]).expect("is set");
    assert_eq!(value.as_slice(), capability);
}

/// containerd refuses the oldest of these formats.
#[test]
fn sparse_files_of_gnu_tar_keep_their_holes() {
    let source = TempDir::new().expect("tempdir");
    let file = File::create(source.path().join("sparse")).expect("creates");
    let offsets = || (0..100).map(|number| number << 30);
    offsets().for_each(|offset| file.write_all_at(b"data", offset).expect("writes"));
    file.set_len(1 << 40).expect("grows");
    for format in ["--format=gnu", "--sparse-version=0.0", "--sparse-version=0.1", "--sparse-version=1.0"] {
        let args = ["--format=pax", "--sparse", format, "-cf", "layer.tar", "sparse"];
        expect_success(Command::new("tar").args(args).current_dir(&source));
        let dir = unpack_bytes(&fs::read(source.path().join("layer.tar")).expect("reads")).expect(format);
        let copy = File::open(dir.path().join("sparse")).expect(format);
        let metadata = copy.metadata().expect("exists");
        assert!(metadata.len() == 1 << 40 && metadata.blocks() < 1 << 20, "{format}: {metadata:?}");
        for offset in offsets() {
            let mut data = [1; 5];
            copy.read_exact_at(&mut data, offset).expect("reads");
            assert_eq!(&data, b"data\0", "{format}");
        }
    }
}

#[test]
fn headers_paths_and_errors_are_bounded() {
    let levels = |count| "d/".repeat(count);
    let link = RawEntry { link_target: levels(MAX_DEPTH).into(), ..own_entry(b'2', "link") };
    let version = [pax_record("GNU.sparse.major", b"1"), pax_record("GNU.sparse.minor", b"0")].concat();
    let endless_map = format!("{}\n{}", 1_u64 << 40, "0\n".repeat(1 << 20)).into();
    let too_long = "the path has more than 4095 bytes or 512 levels";
    for (entries, expected) in [
        (vec![own_entry(b'0', &"x".repeat(1 << 20))], "a tar header is longer than 1 MiB"),
        (
            vec![RawEntry { records: version, content: endless_map, ..own_entry(b'0', "sparse") }],
            "a tar header is longer than 1 MiB",
        ),
        (vec![own_entry(b'0', &"x".repeat(500_000))], too_long),
        (vec![own_entry(b'5', &levels(MAX_DEPTH + 1))], too_long),
        (vec![link, own_entry(b'0', "link/deeper/file")], too_long),
    ] {
        let error = unpack_bytes(&archive(&entries)).expect_err(expected);
        assert!(error.ends_with(expected) && error.len() < 300, "{error:.500}");
    }
}

#[test]
fn implied_folders_count_as_files() {
    let extract = |path| {
        let dir = TempDir::new().expect("tempdir");
        let bytes = archive(&[own_entry(b'0', path)]);
        extract::extract(bytes.as_slice(), dir.path(), 3).map_err(|error| error.to_string())
    };
    assert_eq!(extract("a/b/file"), Ok(()));
    assert_eq!(extract("a/b/c/file"), Err("a/b/c/file: the layer has more than 3 files and folders".into()));
}

#[test]
fn cancellation_ends_an_endless_layer() {
    let dir = TempDir::new().expect("tempdir");
    let cancel = CancellationToken::new();
    cancel.cancel();
    let error = unpack_until(io::repeat(0), dir.path(), "shop", &cancel).expect_err("is canceled");
    assert_eq!(error.to_string(), "the pull was canceled");
}
