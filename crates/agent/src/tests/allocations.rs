//! Measures the heap of one test. A test's agent runs on the test's thread, so each thread counts for itself.
#![allow(unsafe_code, reason = "an allocator is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

thread_local! {
    /// The bytes that this thread has allocated and not freed, and their maximum.
    static HEAP_BYTES: Cell<(isize, isize)> = const { Cell::new((0, 0)) };
}

struct CountingAllocator;

fn count(change: isize) {
    let (current, peak) = HEAP_BYTES.get();
    HEAP_BYTES.set((current + change, peak.max(current + change)));
}

// SAFETY: the system's allocator does the work, and counting allocates nothing.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Measures how far the heap of this thread grows from now on.
pub(crate) struct AllocationMeter(());

impl AllocationMeter {
    pub(crate) fn start() -> Self {
        HEAP_BYTES.set((0, 0));
        Self(())
    }

    pub(crate) fn peak_bytes(&self) -> usize {
        HEAP_BYTES.get().1.unsigned_abs()
    }
}
