//! The allocator of the whole binary: mimalloc for small blocks, and the C library's for the others.
//!
//! mimalloc is the faster one. But it keeps larger blocks in pages of up to 4 MiB for each size and thread, and one
//! block that outlives a burst keeps its whole page. The C library joins free blocks, and returns any page of them.

#![allow(unsafe_code, reason = "an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};

use mimalloc::MiMalloc;
use nix::libc;

const MAX_SMALL_BYTES: usize = 8 << 10;
/// A block of this size gets its own mapping.
const MIN_MAPPED_BYTES: i32 = 512 << 10;
/// The free memory that may stay at the end of each of the C library's heaps.
const MAX_SPARE_BYTES: i32 = 1 << 20;
/// Both thresholds of a process that reuses large blocks. A pack of a backup is larger, and goes back at once.
const MAX_REUSED_BYTES: i32 = 2 << 20;

/// Fixes the C library's thresholds, which would grow to 64 MiB. Must run before any thread starts.
pub(crate) fn configure() {
    set_thresholds(MIN_MAPPED_BYTES, MAX_SPARE_BYTES);
}

/// For the worker of backups. zstd allocates a MiB for each file, and would take as many page faults each time.
pub(crate) fn reuse_large_blocks() {
    set_thresholds(MAX_REUSED_BYTES, MAX_REUSED_BYTES);
}

fn set_thresholds(min_mapped_bytes: i32, max_spare_bytes: i32) {
    // SAFETY: these calls only set numbers.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, min_mapped_bytes);
        libc::mallopt(libc::M_TRIM_THRESHOLD, max_spare_bytes);
    }
}

/// Returns free memory to the kernel.
pub(crate) fn release_free_memory() {
    mimalloc::collect(true);
    // SAFETY: any thread may call it at any time.
    unsafe { libc::malloc_trim(0) };
}

pub(crate) struct SplitAllocator;

fn is_small(bytes: usize) -> bool {
    bytes <= MAX_SMALL_BYTES
}

// SAFETY: each call passes its caller's guarantees on. A block's size alone tells which allocator owns it.
unsafe impl GlobalAlloc for SplitAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: see above.
        unsafe { if is_small(layout.size()) { MiMalloc.alloc(layout) } else { System.alloc(layout) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: see above.
        unsafe {
            if is_small(layout.size()) { MiMalloc.alloc_zeroed(layout) } else { System.alloc_zeroed(layout) }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: see above.
        unsafe {
            if is_small(layout.size()) {
                MiMalloc.dealloc(block, layout)
            } else {
                System.dealloc(block, layout)
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, old: Layout, size: usize) -> *mut u8 {
        // SAFETY: see above. The caller also guarantees that the new size makes a valid layout.
        unsafe {
            match (is_small(old.size()), is_small(size)) {
                (true, true) => MiMalloc.realloc(block, old, size),
                (false, false) => System.realloc(block, old, size),
                _ => {
                    let moved = self.alloc(Layout::from_size_align_unchecked(size, old.align()));
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, size.min(old.size()));
                        self.dealloc(block, old);
                    }
                    moved
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_keeps_its_content_when_it_changes_the_allocator() {
        let mut block = Vec::new();
        for size in [1, MAX_SMALL_BYTES, MAX_SMALL_BYTES + 1, 2 << 20, MAX_SMALL_BYTES, 1] {
            block.extend((block.len()..size).map(|index| index as u8));
            block.truncate(size);
            block.shrink_to_fit();
            release_free_memory();
            assert!(block.iter().copied().eq((0..size).map(|index| index as u8)), "{size}");
        }
    }
}
