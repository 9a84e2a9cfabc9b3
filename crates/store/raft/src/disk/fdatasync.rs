//! Makes sled's flush durable.
//!
//! sled 0.34 ends `flush()` with `sync_file_range`, which starts writeback but does not wait for the
//! disk. In a power-loss model every run lost acknowledged writes. This module defines the same symbol
//! as `fdatasync`, and the linker prefers it to the C library's. The test `flush_is_an_fdatasync`
//! checks this under strace.

#![allow(unsafe_code, reason = "defines a C symbol")]

/// `fdatasync` under the name that sled calls.
///
/// # Safety
/// As safe as `fdatasync`: a bad descriptor is an error, not undefined behavior.
#[unsafe(no_mangle)]
pub extern "C" fn sync_file_range(
    fd: libc::c_int,
    _offset: libc::off64_t,
    _count: libc::off64_t,
    _flags: libc::c_uint,
) -> libc::c_int {
    // SAFETY: takes no pointers.
    unsafe { libc::fdatasync(fd) }
}
