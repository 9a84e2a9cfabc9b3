//! Stops a test's background threads even if the test panics.

use std::sync::atomic::{AtomicBool, Ordering};

/// Sets the flag when dropped. Without it, a panic inside [`std::thread::scope`] would wait forever for
/// the threads that poll the flag.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
