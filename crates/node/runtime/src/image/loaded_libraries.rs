//! Lists the shared libraries of this process.

#![allow(unsafe_code, reason = "asks the dynamic loader")]

use std::ffi::{CStr, OsStr, c_int, c_void};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

/// The dynamic loader and the libraries, under the names that the executable asks for. `/proc/self/maps`
/// would give the targets of these symbolic links instead.
pub(crate) fn loaded_libraries() -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = Vec::new();
    // A static executable may have loaded modules for name resolution, but starts without them.
    if !cfg!(target_feature = "crt-static") {
        // SAFETY: `paths` has the type that `push_path` expects, and outlives the call.
        unsafe { libc::dl_iterate_phdr(Some(push_path), (&raw mut paths).cast()) };
    }
    // The executable and the vDSO are listed without a path.
    paths.retain(|path| path.is_absolute());
    paths
}

unsafe extern "C" fn push_path(object: *mut libc::dl_phdr_info, _size: usize, paths: *mut c_void) -> c_int {
    // SAFETY: the loader passes a valid record with a terminated name, and the pointer that it was given.
    let (name, paths) = unsafe { (CStr::from_ptr((*object).dlpi_name), &mut *paths.cast::<Vec<PathBuf>>()) };
    paths.push(OsStr::from_bytes(name.to_bytes()).into());
    0
}
