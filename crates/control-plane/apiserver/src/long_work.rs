//! Keeps long computations off the runtime's workers, which also serve all other requests and `/livez`.
//!
//! The worker hands its other tasks to another thread first. That costs a few tens of microseconds, so
//! the caller says whether the work may be long.

use std::future::poll_fn;
use std::pin::Pin;

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work`. If it `is_long`, no other task waits for it.
pub(crate) fn run<T>(is_long: bool, work: impl FnOnce() -> T) -> T {
    let has_workers = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
    if is_long && Handle::try_current().is_ok_and(has_workers) {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Like [`run`], for each step of a future. It holds no thread while the future waits.
pub(crate) fn drive<F: Future>(is_long: bool, mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
    poll_fn(move |context| run(is_long, || future.as_mut().poll(context)))
}
