//! Returns unused memory to the kernel: pages of the binary that no longer run, and free pages that the
//! allocator holds. Without it, a component or a pod's shim that idles for weeks keeps both.

#![allow(unsafe_code, reason = "calls madvise")]

use std::ffi::c_void;
use std::ptr;
use std::time::Duration;

use nix::libc;
use tokio::time::interval_at;
use xebec_host::wakeups::next_tick_at;

use crate::allocator::release_free_memory;

/// By then a component has started and listed its objects.
const FIRST_TRIM_DELAY: Duration = Duration::from_secs(10);
/// Also releases what a rollout or a busy minute needed. Costs an idle component a few hundred minor
/// faults, and less than a millisecond.
const TRIM_INTERVAL: Duration = Duration::from_secs(60);
/// How soon the memory of a burst goes back.
const COLLECT_INTERVAL: Duration = Duration::from_secs(10);
/// The largest page of any supported kernel. The kernel would round the end of a range up, into writable data.
const MAX_PAGE_BYTES: usize = 64 << 10;

unsafe extern "C" {
    /// The start and the end of the binary's constants and code in memory, defined by the linker.
    static __executable_start: u8;
    static etext: u8;
}

/// Trims once after the start, and then periodically.
pub(crate) async fn trim_periodically() {
    let first = next_tick_at(FIRST_TRIM_DELAY);
    let mut trims = interval_at(first, TRIM_INTERVAL);
    let mut collections = interval_at(first, COLLECT_INTERVAL);
    loop {
        tokio::select! {
            _ = trims.tick() => trim(),
            _ = collections.tick() => release_free_memory(),
        }
    }
}

/// Releases unused memory. Dropped pages of the binary are read again when they are accessed.
pub(crate) fn trim() {
    let start = &raw const __executable_start as usize;
    let end = (&raw const etext as usize) / MAX_PAGE_BYTES * MAX_PAGE_BYTES;
    // SAFETY: the range between the two symbols holds only read-only, private, file-backed
    // segments, so dropped pages are read from the file again.
    unsafe {
        libc::madvise(ptr::without_provenance_mut::<c_void>(start), end - start, libc::MADV_DONTNEED);
    }
    release_free_memory();
}
