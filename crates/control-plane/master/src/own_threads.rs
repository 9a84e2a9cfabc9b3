//! Threads that serve one purpose, so that nothing else can occupy them.
//!
//! | threads | work |
//! |---|---|
//! | the process's | the requests of all clients |
//! | `xebec-raft` | Raft, and the connections between masters |
//! | `xebec-nodes` | the connections of agents: their frames, pings and heartbeats, but not their requests |
//! | `xebec-leader` | the controllers and the scheduler |

use std::panic::resume_unwind;
use std::time::Duration;

use rustix::process::{getpriority_process, setpriority_process};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::task::AbortOnDropHandle;

use crate::error::MasterError;

/// How long the tasks may take to drop what they hold.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// Raft and the connections of agents each get a thread for this many cores.
const CORES_PER_THREAD: usize = 4;
const MAX_THREADS: usize = 4;
/// Gives them nine times the weight of other threads.
const NICENESS_LEAD: i32 = 10;

/// A runtime that can be dropped inside another. That ends its tasks.
pub(crate) struct OwnThreads {
    runtime: Option<Runtime>,
    pub(crate) handle: Handle,
}

impl OwnThreads {
    pub(crate) fn start(name: &str, threads: usize) -> Result<Self, MasterError> {
        Self::build(name, Builder::new_multi_thread().worker_threads(threads))
    }

    fn build(name: &str, builder: &mut Builder) -> Result<Self, MasterError> {
        let built = builder.thread_name(name).enable_all().build();
        let runtime = built
            .map_err(|error| MasterError::Refused(format!("cannot start the threads {name}: {error}")))?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Starts as many threads as suit the host's cores. On a saturated host, the kernel runs them before the others.
    pub(crate) fn start_preferred(name: &str) -> Result<Self, MasterError> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let niceness = getpriority_process(None).unwrap_or(0) - NICENESS_LEAD;
        let prefer = move || {
            // Linux sets it for this thread and those that it starts. Without CAP_SYS_NICE, they stay as they are.
            let _ = setpriority_process(None, niceness);
        };
        let threads = cores.div_ceil(CORES_PER_THREAD).min(MAX_THREADS);
        Self::build(name, Builder::new_multi_thread().worker_threads(threads).on_thread_start(prefer))
    }

    /// Like dropping this, but waits until the tasks are gone.
    pub(crate) async fn stop(mut self) {
        let stop = move || {
            if let Some(runtime) = self.runtime.take() {
                runtime.shutdown_timeout(STOP_TIMEOUT);
            }
        };
        // It fails only while the caller's own runtime ends.
        let _ = tokio::task::spawn_blocking(stop).await;
    }
}

impl Drop for OwnThreads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs `work` and the tasks that it spawns on these threads. Never returns if they end first.
pub(crate) async fn run_on<T: Send + 'static>(
    threads: &Handle,
    work: impl Future<Output = T> + Send + 'static,
) -> T {
    match AbortOnDropHandle::new(threads.spawn(work)).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
        Err(_) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn busy_loop_leaves_the_callers_thread_free() {
        let (started, has_started) = oneshot::channel();
        let (release, is_released) = mpsc::channel();
        let threads = OwnThreads::start("test", 1).expect("starts");
        let busy = run_on(&threads.handle, async move {
            started.send(()).expect("the caller waits");
            let _ = is_released.recv_timeout(Duration::from_secs(30));
        });
        let caller = async {
            has_started.await.expect("the loop starts");
            release.send(()).expect("the loop is still busy");
        };
        tokio::join!(busy, caller);
    }
}
