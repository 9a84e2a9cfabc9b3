//! openraft's runtime in tests: tokio, with election timeouts that a simulation's seed decides.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use futures::FutureExt as _;
use openraft::AsyncRuntime;
use openraft::impls::TokioRuntime as Tokio;
use openraft_rt::deterministic_rng::DeterministicRng;

type Seeded = DeterministicRng<Tokio>;

#[derive(Debug)]
pub(crate) struct TestRuntime(Tokio);

impl AsyncRuntime for TestRuntime {
    type ThreadLocalRng = <Seeded as AsyncRuntime>::ThreadLocalRng;

    /// [`DeterministicRng`] alone works only in tasks that openraft has started.
    fn thread_rng() -> Self::ThreadLocalRng {
        let generator = Seeded::scope(RandomState::new().hash_one(()), async { Seeded::thread_rng() });
        generator.now_or_never().expect("it does not wait")
    }

    type JoinError = <Tokio as AsyncRuntime>::JoinError;
    type JoinHandle<T: Send + 'static> = <Tokio as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <Tokio as AsyncRuntime>::Sleep;
    type Instant = <Tokio as AsyncRuntime>::Instant;
    type TimeoutError = <Tokio as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + Send> = <Tokio as AsyncRuntime>::Timeout<R, T>;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: Send + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn spawn<T: Future<Output: Send + 'static> + Send + 'static>(future: T) -> Self::JoinHandle<T::Output> {
        Tokio::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Tokio::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        Tokio::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + Send>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        Tokio::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout_at(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        Tokio::is_panic(error)
    }

    fn new(threads: usize) -> Self {
        Self(Tokio::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}
