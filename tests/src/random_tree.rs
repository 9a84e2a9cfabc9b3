//! Generated trees of files, and a judge of their copies.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rustix::fs::{CWD, FileType, Mode, OFlags, XattrFlags};

const NAMES: [&[u8]; 5] = [b"a", b"b", b"line\nbreak", b"\xff\xfe", &[b'n'; 200]];

fn random_path(root: &Path, rng: &mut StdRng) -> PathBuf {
    let mut path = root.to_owned();
    loop {
        path.push(OsStr::from_bytes(NAMES.choose(rng).expect("a name")));
        if !path.symlink_metadata().is_ok_and(|it| it.is_dir()) || rng.random_ratio(1, 5) {
            return path;
        }
    }
}

/// Many of these fail, as when a name is taken. None follows a link.
fn change_at_random(root: &Path, rng: &mut StdRng) -> io::Result<()> {
    let path = random_path(root, rng);
    let other = random_path(root, rng);
    let is_special = path.symlink_metadata().is_ok_and(|it| !it.is_file() && !it.is_dir());
    let open = || File::options().write(true).create(true).truncate(false).open(&path);
    // Large files take other ways, in a backup and in a move.
    let offset = rng.random_range(0..400_000) + (u64::from(rng.random_ratio(1, 4)) << 20);
    match rng.random_range(0..14) {
        0 => fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)),
        1 => fs::rename(path, other),
        2 => lchown(path, Some(rng.random_range(0..3_000_000)), Some(7)),
        _ if is_special => Ok(()),
        3 | 4 => fs::create_dir(path),
        5 => symlink("../outside//./place", path),
        6 => Ok(rustix::fs::mknodat(CWD, &path, FileType::Fifo, Mode::RUSR, 0)?),
        7 => fs::hard_link(path, other),
        8 => fs::set_permissions(path, Permissions::from_mode(rng.random_range(0..0o7777))),
        9 => Ok(rustix::fs::setxattr(&path, "trusted.note", b"a\n\0b", XattrFlags::empty())?),
        10 => open()?.set_len(offset),
        11 => open()?.write_all_at(&vec![0; 100_000], offset),
        _ => open()?.write_all_at(&vec![rng.random(); rng.random_range(1..300_000)], offset),
    }
}

/// Creates, changes, renames and removes entries of any kind. Needs root.
pub fn change_many(root: &Path, rng: &mut StdRng, count: usize) {
    for _ in 0..count {
        let _ = change_at_random(root, rng);
    }
}

/// Creates `root`, a chain of folders `d` below it, and `file` with 4 KiB in the last one.
///
/// # Panics
/// If one cannot be created.
pub fn create_nested_folders(root: &Path, levels: usize) {
    fs::create_dir_all(root).expect("the root is created");
    let mut folder = File::open(root).expect("the root opens");
    for _ in 0..levels {
        rustix::fs::mkdirat(&folder, "d", Mode::RWXU).expect("a folder is created");
        folder = rustix::fs::openat(&folder, "d", OFlags::CLOEXEC, Mode::empty()).expect("it opens").into();
    }
    let file =
        rustix::fs::openat(&folder, "file", OFlags::CREATE | OFlags::WRONLY | OFlags::CLOEXEC, Mode::RUSR);
    File::from(file.expect("the file is created")).write_all_at(&[1; 4096], 0).expect("it is written");
}

/// rsync compares contents, links, owners, modes, times and extended attributes.
///
/// # Panics
/// If the trees differ.
pub fn assert_equal_trees(source: &Path, copy: &Path, seed: u64) {
    let mut rsync = Command::new("rsync");
    rsync.args(["-aHAX", "--checksum", "--delete", "--dry-run", "--itemize-changes"]);
    let output = rsync.arg(source.join("")).arg(copy).output().expect("rsync is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(&output.stdout), "", "seed {seed}");
}
