//! Archives pass between GNU tar, an export and an import. rsync compares the trees.

use std::fs::{self, Permissions};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::process::Command;

use rustix::fs::{XattrFlags, setxattr};
use tempfile::TempDir;
use xebec_file_tree::{ACL_KINDS, OnChange, parse_acl, write_archive};
use xebec_tests::random_tree::assert_equal_trees;
use xebec_tests::skips::root_or_skip;

use super::*;

struct EndlessRoom;

impl ArchiveRoom for EndlessRoom {
    fn admit(&self, _: u64) -> io::Result<bool> {
        Ok(true)
    }

    fn check(&self) -> io::Result<()> {
        Ok(())
    }
}

fn unpack(archive: &[u8]) -> Result<TempDir, String> {
    let copy = TempDir::new().expect("a folder");
    let unpacked = unpack_volume(archive, copy.path(), "shop", &CancellationToken::new(), &EndlessRoom);
    unpacked.map(|()| copy).map_err(|error| error.to_string())
}

fn run_tar(folder: &Path, arguments: &str) -> Vec<u8> {
    let output =
        Command::new("tar").args(arguments.split(' ')).current_dir(folder).output().expect("tar runs");
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// `user` is in its ACLs. The file `shared/older` has none, although its folder has a default ACL.
fn create_sample(user: u32) -> TempDir {
    let root = TempDir::new().expect("a folder");
    let path = |name: &str| root.path().join(name);
    fs::create_dir(path("shared")).and(fs::write(path("shared/older"), "1")).expect("created");
    let table = File::create(path("table")).expect("created");
    // More parts than the header and one more block hold.
    (1..30).for_each(|part| table.write_all_at(b"row", part << 17).expect("written"));
    table.set_len(4 << 20).expect("grown");
    File::create(path("hole")).and_then(|file| file.set_len(1 << 20)).expect("created");
    fs::hard_link(path("table"), path("table-again")).expect("linked");
    let acl = parse_acl(&format!("u::rwx,u:{user}:rw-,g::r--,g:765432:r-x,m::rwx,o::---")).expect("valid");
    for (name, kind) in [("table", 0), ("shared", 0), ("shared", 1)] {
        setxattr(path(name), ACL_KINDS[kind].attribute, &acl, XattrFlags::empty())
            .expect("the disk has ACLs");
    }
    root
}

fn add_attributes(root: &Path) {
    // Of version 2, with CAP_NET_BIND_SERVICE.
    let capability = [0x0200_0001_u32, 1 << 10, 0, 0, 0].map(u32::to_le_bytes);
    let attributes: [(&str, &[u8]); 3] = [
        ("user.a=b%3D", b"\0\n"),
        ("trusted.note", b"text"),
        ("security.capability", capability.as_flattened()),
    ];
    for (name, value) in attributes {
        setxattr(root.join("table"), name, value, XattrFlags::empty()).expect("set");
    }
}

fn assert_same_with_holes(source: &Path, copy: &Path) {
    assert_equal_trees(source, copy, 0);
    for name in ["table", "hole"] {
        let used_bytes = fs::metadata(copy.join(name)).expect("a file").blocks() * 512;
        assert!(used_bytes < 512 << 10, "{name} takes {used_bytes} bytes");
    }
}

#[test]
fn an_import_keeps_the_acls_attributes_and_holes_of_gnu_tar() {
    if !root_or_skip("trusted attributes") {
        return;
    }
    let source = create_sample(654_321);
    let copy = unpack(&run_tar(source.path(), "--acls -Scf - .")).expect("unpacked");
    assert_same_with_holes(source.path(), copy.path());

    // GNU tar writes the name of this user.
    let source = create_sample(1);
    let refusal = unpack(&run_tar(source.path(), "--acls -Scf - table")).expect_err("it has no number");
    assert!(refusal.ends_with("create the archive with `tar --acls --xattrs`"), "{refusal}");
    add_attributes(source.path());
    let copy = unpack(&run_tar(source.path(), "--acls --xattrs -Scf - .")).expect("unpacked");
    assert_same_with_holes(source.path(), copy.path());
}

#[test]
fn an_export_keeps_acls_attributes_and_holes_for_gnu_tar_and_for_an_import() {
    if !root_or_skip("trusted attributes") {
        return;
    }
    let source = create_sample(1);
    let export_and_compare = |options: &str| {
        let mut archive = Vec::new();
        write_archive(source.path(), OnChange::Fail, &mut archive).expect("exported");
        assert!(archive.len() < 512 << 10);
        assert_same_with_holes(source.path(), unpack(&archive).expect("imported").path());
        let folder = TempDir::new().expect("a folder");
        let copy = folder.path().join("copy");
        fs::write(folder.path().join("volume.tar"), archive).and(fs::create_dir(&copy)).expect("written");
        run_tar(&copy, &format!("{options} -xpf ../volume.tar"));
        assert_same_with_holes(source.path(), &copy);
    };
    export_and_compare("--acls");
    add_attributes(source.path());
    export_and_compare("--acls --xattrs --xattrs-include=*");
}

#[test]
fn the_archive_of_a_volume_has_no_whiteouts_and_must_be_whole() {
    let source = TempDir::new().expect("a folder");
    fs::write(source.path().join(".wh.file"), [0; 512]).expect("written");
    fs::set_permissions(source.path(), Permissions::from_mode(0o750)).expect("set");
    let archive = run_tar(source.path(), "-cf - .");
    let copy = unpack(&archive).expect("unpacked");
    assert_eq!(fs::read(copy.path().join(".wh.file")).expect("a file"), [0; 512]);
    assert_eq!(fs::metadata(copy.path()).expect("a folder").mode() & 0o777, 0o750);
    let device = run_tar(Path::new("/dev"), "-cf - null");
    assert!(unpack(&device).expect_err("refused").starts_with("null: a device file"));
    // Two headers and the content: it ends between two entries.
    for length in [0, 3 * 512] {
        assert_eq!(unpack(&archive[..length]).expect_err("refused"), "the tar archive is truncated");
    }
}

#[test]
fn only_zeros_may_follow_the_end_of_an_archive() {
    let source = TempDir::new().expect("a folder");
    fs::write(source.path().join("file"), "text").expect("written");
    let plain = run_tar(source.path(), "-cf - .");
    let gzip = run_tar(source.path(), "-czf - .");
    let zstd = zstd::encode_all(&plain[..], 1).expect("compressed");
    for archive in [&plain, &gzip, &zstd] {
        for zeros in [0, 1, 10_240, 1 << 20] {
            let padded = [&archive[..], &vec![0; zeros]].concat();
            assert!(unpack(&padded).expect("unpacked").path().join("file").exists());
            let refusal = unpack(&[&padded[..], archive].concat()).expect_err("the second would be lost");
            assert!(refusal.starts_with("the archive goes on after its end"), "{zeros}: {refusal}");
        }
    }
    let mut damaged = [&gzip[..], &[0; 512]].concat();
    damaged[gzip.len() - 8] ^= 1;
    assert!(unpack(&damaged).expect_err("refused").contains("checksum"));
}
