//! A simulated disk that loses unsynced data. This binary's own `write`, `pwrite64`,
//! `fdatasync`, `fsync`, `ftruncate64`, `rename` and `unlink` stand in for the C
//! library's, for Rust's standard library and sled alike: files under a watched folder
//! behave normally, and a second folder gets the bytes of a file only when it is synced.
//! After a kill that second folder is what a power loss would have left; anything that
//! was only in the page cache is missing from it.
//!
//! Renames and removals count as durable at once, which a journal may delay: sled syncs
//! the file before it renames it, and needs no removal.

#![allow(unsafe_code, reason = "stands in for the C library")]

use std::collections::{HashMap, HashSet};
use std::ffi::{CStr, OsString};
use std::fs::{self, OpenOptions};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};

use libc::{
    SYS_fdatasync, SYS_ftruncate, SYS_pwrite64, SYS_readlinkat, SYS_renameat2, SYS_unlinkat, SYS_write,
};
use libc::{c_char, c_int, c_void, off64_t, size_t, ssize_t};

static DISK: OnceLock<SimulatedDisk> = OnceLock::new();

struct SimulatedDisk {
    live: PathBuf,
    durable: PathBuf,
    /// The changes to each file since its last sync.
    pending: Mutex<HashMap<PathBuf, Vec<FileChange>>>,
    /// Files that this process has synced. The first sync also persists the unsynced writes of earlier
    /// processes.
    synced: Mutex<HashSet<PathBuf>>,
    /// Reports success without syncing, to prove that the simulation loses data.
    ignores_sync: bool,
}

enum FileChange {
    Write(u64, Vec<u8>),
    Length(u64),
}

/// Starts watching the files under `live`. Synced data is copied to `durable`.
pub(crate) fn watch(live: &Path, durable: &Path, ignores_sync: bool) {
    let disk = SimulatedDisk {
        live: live.to_owned(),
        durable: durable.to_owned(),
        pending: Mutex::default(),
        synced: Mutex::default(),
        ignores_sync,
    };
    assert!(DISK.set(disk).is_ok(), "a process has only one simulated disk");
}

impl SimulatedDisk {
    fn watched(&self, path: &Path) -> Option<PathBuf> {
        Some(self.durable.join(path.strip_prefix(&self.live).ok()?))
    }

    fn record(&self, path: PathBuf, change: FileChange) {
        self.pending.lock().expect("lock is not poisoned").entry(path).or_default().push(change);
    }

    fn sync(&self, path: &Path) {
        if self.ignores_sync {
            return;
        }
        let Some(durable) = self.watched(path) else { return };
        let mut pending = self.pending.lock().expect("lock is not poisoned");
        if self.synced.lock().expect("lock is not poisoned").insert(path.to_owned()) && path.is_file() {
            fs::create_dir_all(durable.parent().expect("path has a parent")).expect("created");
            fs::copy(path, &durable).expect("copied");
        }
        if path.is_dir() {
            return;
        }
        fs::create_dir_all(durable.parent().expect("path has a parent")).expect("created");
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(durable).expect("opens");
        for change in pending.remove(path).unwrap_or_default() {
            match change {
                FileChange::Write(offset, bytes) => file.write_all_at(&bytes, offset).expect("written"),
                FileChange::Length(length) => file.set_len(length).expect("truncated"),
            }
        }
    }
}

/// The disk and the path of a descriptor, when it is watched.
fn watched(fd: c_int) -> Option<(&'static SimulatedDisk, PathBuf)> {
    let disk = DISK.get()?;
    let link = format!("/proc/self/fd/{fd}\0");
    let mut path = vec![0_u8; 4096];
    // SAFETY: the link ends in a NUL, and the buffer has the given length.
    let length = unsafe {
        libc::syscall(SYS_readlinkat, libc::AT_FDCWD, link.as_ptr(), path.as_mut_ptr(), path.len())
    };
    path.truncate(usize::try_from(length).ok()?);
    let path = PathBuf::from(OsString::from_vec(path));
    path.starts_with(&disk.live).then_some((disk, path))
}

fn record_write(fd: c_int, offset: u64, buffer: *const c_void, written: ssize_t) {
    let Some((disk, path)) = watched(fd) else { return };
    let Ok(written) = usize::try_from(written) else { return };
    // SAFETY: the kernel has just read `written` bytes from the buffer.
    let bytes = unsafe { std::slice::from_raw_parts(buffer.cast::<u8>(), written) };
    disk.record(path, FileChange::Write(offset, bytes.to_vec()));
}

#[unsafe(no_mangle)]
extern "C" fn pwrite64(fd: c_int, buffer: *const c_void, length: size_t, offset: off64_t) -> ssize_t {
    // SAFETY: the caller's arguments are forwarded unchanged.
    let written = unsafe { libc::syscall(SYS_pwrite64, fd, buffer, length, offset) } as ssize_t;
    record_write(fd, offset as u64, buffer, written);
    written
}

#[unsafe(no_mangle)]
unsafe extern "C" fn write(fd: c_int, buffer: *const c_void, length: size_t) -> ssize_t {
    // SAFETY: the caller's arguments are forwarded unchanged; a descriptor that cannot seek gives an error.
    let (offset, written) = unsafe {
        let offset = if watched(fd).is_some() { libc::lseek64(fd, 0, libc::SEEK_CUR) } else { -1 };
        (offset, libc::syscall(SYS_write, fd, buffer, length) as ssize_t)
    };
    if let Ok(offset) = u64::try_from(offset) {
        record_write(fd, offset, buffer, written);
    }
    written
}

#[unsafe(no_mangle)]
extern "C" fn ftruncate64(fd: c_int, length: off64_t) -> c_int {
    // SAFETY: takes no pointers.
    let outcome = unsafe { libc::syscall(SYS_ftruncate, fd, length) } as c_int;
    if let (0, Some((disk, path))) = (outcome, watched(fd)) {
        disk.record(path, FileChange::Length(length as u64));
    }
    outcome
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(fd: c_int) -> c_int {
    match watched(fd) {
        Some((disk, path)) => {
            disk.sync(&path);
            0
        }
        // SAFETY: takes no pointers.
        None => unsafe { libc::syscall(SYS_fdatasync, fd) as c_int },
    }
}

#[unsafe(no_mangle)]
extern "C" fn fsync(fd: c_int) -> c_int {
    match watched(fd) {
        Some(_) => fdatasync(fd),
        // SAFETY: takes no pointers.
        None => unsafe { libc::syscall(libc::SYS_fsync, fd) as c_int },
    }
}

#[unsafe(no_mangle)]
extern "C" fn rename(from: *const c_char, to: *const c_char) -> c_int {
    // SAFETY: the caller's paths are forwarded unchanged, and both end in a NUL.
    let outcome =
        unsafe { libc::syscall(SYS_renameat2, libc::AT_FDCWD, from, libc::AT_FDCWD, to, 0) } as c_int;
    // SAFETY: as above.
    let (from, to) = unsafe { (path_from_c_string(from), path_from_c_string(to)) };
    if let (0, Some(disk)) = (outcome, DISK.get())
        && let (Some(from), Some(to)) = (disk.watched(&from), disk.watched(&to))
        && from.exists()
    {
        fs::rename(from, to).expect("renamed");
    }
    outcome
}

#[unsafe(no_mangle)]
extern "C" fn unlink(path: *const c_char) -> c_int {
    // SAFETY: the caller's path is forwarded unchanged, and ends in a NUL.
    let outcome = unsafe { libc::syscall(SYS_unlinkat, libc::AT_FDCWD, path, 0) } as c_int;
    // SAFETY: as above.
    let path = unsafe { path_from_c_string(path) };
    if let Some(copy) = DISK.get().and_then(|disk| disk.watched(&path)).filter(|copy| copy.exists()) {
        fs::remove_file(copy).expect("removed");
    }
    outcome
}

/// # Safety
/// `path` ends in a NUL.
unsafe fn path_from_c_string(path: *const c_char) -> PathBuf {
    // SAFETY: guaranteed by the caller.
    let path = unsafe { CStr::from_ptr(path) };
    PathBuf::from(std::ffi::OsStr::from_bytes(path.to_bytes()))
}
