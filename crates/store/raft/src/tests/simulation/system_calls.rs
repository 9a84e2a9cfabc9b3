//! Replaces the functions of the C library through which the kernel would bring chance or real time into a simulation.
//! On every other thread they call the kernel.

#![allow(unsafe_code, reason = "defines C symbols")]

use std::cell::Cell;

use libc::{c_int, c_uint, c_void, off64_t, size_t, ssize_t, syscall};
use nix::errno::Errno;

use super::{disk, random};

thread_local! {
    static IS_SIMULATED: Cell<bool> = const { Cell::new(false) };
}

pub(super) fn begin_simulation() {
    IS_SIMULATED.set(true);
}

pub(crate) fn is_simulated() -> bool {
    IS_SIMULATED.get()
}

/// Makes real system calls.
fn outside_simulation<T>(work: impl FnOnce() -> T) -> T {
    IS_SIMULATED.set(false);
    let outcome = work();
    IS_SIMULATED.set(true);
    outcome
}

/// Seeds the keys of hash maps, and through those tokio and [`super::runtime`].
#[unsafe(no_mangle)]
extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
    if !is_simulated() {
        // SAFETY: the caller's arguments.
        return unsafe { syscall(libc::SYS_getrandom, buffer, length, flags) } as ssize_t;
    }
    for offset in 0..length {
        // SAFETY: the caller owns `length` bytes.
        unsafe { buffer.cast::<u8>().add(offset).write(random::within(0..u8::MAX)) };
    }
    length.cast_signed()
}

#[unsafe(no_mangle)]
extern "C" fn pwrite64(fd: c_int, buffer: *const c_void, length: size_t, offset: off64_t) -> ssize_t {
    if is_simulated() {
        outside_simulation(|| disk::record_write(fd, offset.cast_unsigned(), length));
    }
    // SAFETY: the caller's arguments.
    unsafe { syscall(libc::SYS_pwrite64, fd, buffer, length, offset) as ssize_t }
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(fd: c_int) -> c_int {
    sync(libc::SYS_fdatasync, fd)
}

#[unsafe(no_mangle)]
extern "C" fn fsync(fd: c_int) -> c_int {
    sync(libc::SYS_fsync, fd)
}

fn sync(call: libc::c_long, fd: c_int) -> c_int {
    if !is_simulated() {
        // SAFETY: takes no pointers.
        return unsafe { syscall(call, fd) } as c_int;
    }
    if outside_simulation(|| disk::sync(fd)) {
        return 0;
    }
    Errno::EIO.set();
    -1
}
