//! Runs the leader's loops on threads of their own. One step of a loop can take seconds for large objects, and
//! Raft, the nodes' sessions and `/livez` must not wait for it.

use tokio::runtime::{Builder, Runtime};

/// The controllers and the scheduler can work at the same time.
const THREADS: usize = 2;

/// A runtime that can be dropped inside another.
struct InnerRuntime(Option<Runtime>);

impl Drop for InnerRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs `loops` and the tasks that they spawn. Dropping the future ends them all.
pub(super) async fn run(loops: impl Future<Output = ()> + Send + 'static) {
    let built =
        Builder::new_multi_thread().worker_threads(THREADS).thread_name("xebec-leader").enable_all().build();
    let runtime = match built {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::warn!(%error, "the leader's loops share the threads of the API server");
            return loops.await;
        }
    };
    let task = runtime.spawn(loops);
    let _runtime = InnerRuntime(Some(runtime));
    if let Err(error) = task.await {
        tracing::error!(%error, "the leader's loops have ended");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use tokio::sync::oneshot;

    #[tokio::test]
    async fn busy_loop_leaves_the_callers_thread_free() {
        let ((started, has_started), (release, is_released)) = (oneshot::channel(), mpsc::channel());
        let busy = super::run(async move {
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
