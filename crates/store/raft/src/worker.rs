//! The threads that wait for the disk. The simulation takes their steps itself, so nothing else here starts a thread.

use std::io;
use std::ops::ControlFlow;
use std::thread;

use tokio::task::JoinError;

/// Work that is queued by other threads.
pub(crate) trait DiskWorker: Send + 'static {
    /// The name of its thread.
    const NAME: &str;

    /// Does the next piece of work, and breaks after the last one. Without `may_wait`, it does not wait for work.
    fn step(&mut self, may_wait: bool) -> ControlFlow<()>;
}

/// The thread of a [`DiskWorker`]. Dropping this waits for its end.
pub(crate) struct WorkerThread(Option<Box<dyn FnOnce() + Send + Sync>>);

impl WorkerThread {
    pub(crate) fn spawn<W: DiskWorker>(mut worker: W) -> io::Result<Self> {
        #[cfg(test)]
        if let Some(host) = crate::tests::simulation::host::current() {
            return Ok(Self(Some(Box::new(host.adopt(worker)))));
        }
        let run = move || while worker.step(true).is_continue() {};
        let thread = thread::Builder::new().name(W::NAME.to_owned()).spawn(run)?;
        // A panic of the thread has been reported by the panic hook.
        Ok(Self(Some(Box::new(move || drop(thread.join())))))
    }
}

impl Drop for WorkerThread {
    fn drop(&mut self) {
        if let Some(join) = self.0.take() {
            join();
        }
    }
}

/// Runs one piece of work on a thread that may block.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    #[cfg(test)]
    if crate::tests::simulation::system_calls::is_simulated() {
        return Ok(work());
    }
    tokio::task::spawn_blocking(work).await
}
