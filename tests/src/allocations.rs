//! Measures the heap of one test. Each thread counts for itself, so the code under test must run on the test's thread.
#![allow(unsafe_code, reason = "an allocator is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    /// The bytes that this thread has allocated and not freed, and their maximum.
    static HEAP_BYTES: Cell<(isize, isize)> = const { Cell::new((0, 0)) };
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
}

/// The `global_allocator` that an [`AllocationMeter`] needs.
pub struct CountingAllocator;

fn count(change: isize) {
    let (current, peak) = HEAP_BYTES.get();
    HEAP_BYTES.set((current + change, peak.max(current + change)));
}

// SAFETY: the system's allocator does the work, and counting allocates nothing.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Measures what this thread allocates.
pub struct AllocationMeter(());

impl AllocationMeter {
    /// Counts from now on.
    #[must_use]
    pub fn start() -> Self {
        HEAP_BYTES.set((0, 0));
        ALLOCATIONS.set(0);
        Self(())
    }

    /// How far the heap has grown at most.
    #[must_use]
    pub fn peak_bytes(&self) -> usize {
        HEAP_BYTES.get().1.unsigned_abs()
    }

    /// How often memory was allocated or resized.
    #[must_use]
    pub fn allocations(&self) -> usize {
        ALLOCATIONS.get()
    }
}
