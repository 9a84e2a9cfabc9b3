//! Runs a component as a process: logs to stderr, stops cleanly on SIGTERM and SIGINT, prints an error
//! as one line.

#![allow(clippy::print_stderr, reason = "fatal errors are printed to stderr")]

use std::io::IsTerminal as _;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::EnvFilter;

use crate::trim_memory;

/// The most worker threads. Each holds some memory of its own.
const MAX_THREADS: usize = 16;

/// The number of worker threads of a component.
#[derive(Clone, Copy)]
pub(crate) enum WorkerThreads {
    /// Two threads, so that a long computation does not block other tasks.
    Two,
    /// A thread for each core, and at least two for the same reason.
    TwoOrMore,
    /// A thread for each core. On a single core, a second would only add context switches.
    ByCores,
}

impl WorkerThreads {
    /// Builds the runtime for a process with this many cores, according to its affinity and cgroup.
    fn runtime(self, cores: usize) -> std::io::Result<Runtime> {
        let threads = match self {
            Self::ByCores if cores == 1 => return Builder::new_current_thread().enable_all().build(),
            Self::Two => 2,
            Self::TwoOrMore | Self::ByCores => cores.clamp(2, MAX_THREADS),
        };
        Builder::new_multi_thread().worker_threads(threads).enable_all().build()
    }
}

/// Runs a component on two threads until it ends or receives a signal.
pub(crate) fn run<F>(name: &str, component: impl FnOnce(CancellationToken) -> F) -> ExitCode
where
    F: Future<Output = anyhow::Result<()>>,
{
    exit_code(block_on(name, WorkerThreads::Two, async |stop| component(stop).await))
}

/// Like [`run`], for a component with a master in it.
pub(crate) fn run_on_all_cores<F>(name: &str, component: impl FnOnce(CancellationToken) -> F) -> ExitCode
where
    F: Future<Output = anyhow::Result<()>>,
{
    exit_code(block_on(name, WorkerThreads::TwoOrMore, async |stop| component(stop).await))
}

/// Like [`run`], with a choice of threads. Returns the component's error. A process may call it only once.
pub(crate) fn block_on(
    name: &str,
    threads: WorkerThreads,
    component: impl AsyncFnOnce(CancellationToken) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let filter = EnvFilter::try_from_env("XEBEC_LOG")
        .unwrap_or_else(|_| EnvFilter::new("info,openraft=error,boringtun=off"));
    // Use colors only on a terminal: in a file they disturb searches.
    let log = tracing_subscriber::fmt().with_ansi(std::io::stderr().is_terminal());
    log.with_env_filter(filter).with_writer(std::io::stderr).with_target(false).init();
    xebec_transport::tls::install_provider();
    xebec_host::wakeups::align_ticks();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let runtime =
        threads.runtime(cores).with_context(|| format!("{name}: failed to start the async runtime"))?;
    let stop = CancellationToken::new();
    let outcome = runtime.block_on(async {
        tokio::spawn(stop_on_signal(stop.clone()));
        tokio::spawn(trim_memory::trim_periodically());
        component(stop).await
    });
    runtime.shutdown_timeout(Duration::from_secs(2));
    outcome
}

#[allow(clippy::disallowed_methods, reason = "the binary passes the environment to its components")]
pub(crate) fn environment_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Converts an outcome to an exit code, and prints an error to stderr.
pub(crate) fn exit_code(outcome: anyhow::Result<()>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", one_line(&error));
            ExitCode::FAILURE
        }
    }
}

/// An error and its causes in one line, without repetitions.
fn one_line(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

async fn stop_on_signal(stop: CancellationToken) {
    let terminate = signal(SignalKind::terminate());
    let interrupt = signal(SignalKind::interrupt());
    if let (Ok(mut terminate), Ok(mut interrupt)) = (terminate, interrupt) {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        stop.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_follow_the_cores() {
        let threads = |threads: WorkerThreads| {
            [1, 2, 8, 96].map(|cores| threads.runtime(cores).expect("a runtime").metrics().num_workers())
        };
        assert_eq!(
            [WorkerThreads::Two, WorkerThreads::TwoOrMore, WorkerThreads::ByCores].map(threads),
            [[2, 2, 2, 2], [2, 2, 8, 16], [1, 2, 8, 16]]
        );
        let single = WorkerThreads::ByCores.runtime(1).expect("a runtime");
        assert_eq!(single.handle().runtime_flavor(), tokio::runtime::RuntimeFlavor::CurrentThread);
    }

    #[test]
    fn repeated_cause_is_printed_once() {
        let cause = std::io::Error::other("no space left");
        let error = anyhow::Error::new(cause).context("write /a: no space left: make room").context("start");
        assert_eq!(one_line(&error), "start: write /a: no space left: make room");
    }
}
