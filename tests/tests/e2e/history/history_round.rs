//! One round: several clients work on a few new ConfigMaps through all masters. Rounds are short, so they
//! are checked quickly even if many outcomes are unknown.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::ensure;
use tokio::runtime::{Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use xebec_tests::masters::Masters;

use super::history_client::{HistoryClient, SharedHistory};
use super::master_connection::MasterConnection;
use super::operation::Operation;

const CLIENTS: usize = 6;
const CONFIG_MAPS: usize = 2;
/// The number of operations before, during and after a fault.
const OPERATIONS_PER_PHASE: usize = 150;
/// The number of them that must be answered within one wait.
const OPERATIONS_PER_STEP: usize = OPERATIONS_PER_PHASE / 5;
/// How long a client may take to finish its request, with all masters back.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct HistoryRound {
    runtime: Handle,
    shared: Arc<SharedHistory>,
    clients: Vec<JoinHandle<Vec<Operation>>>,
}

impl HistoryRound {
    /// Starts the clients.
    pub(crate) fn start(runtime: &Runtime, masters: &[MasterConnection], number: u64, seed: u64) -> Self {
        let shared = Arc::new(SharedHistory {
            masters: masters.to_vec(),
            names: (0..CONFIG_MAPS).map(|map| format!("round-{number}-{map}")).collect(),
            started_at: Instant::now(),
            answered: AtomicUsize::new(0),
            stop: AtomicBool::new(false),
        });
        let clients = (0..CLIENTS).map(|client| {
            let client_seed = seed ^ (number << 8) ^ (client as u64);
            runtime.spawn(HistoryClient::new(client, client_seed, shared.clone()).run())
        });
        Self { clients: clients.collect(), shared, runtime: runtime.handle().clone() }
    }

    /// Waits until the clients have completed another [`OPERATIONS_PER_PHASE`] operations.
    pub(crate) fn wait_for_progress(&self, masters: &Masters) {
        let answered = || self.shared.answered.load(Ordering::Relaxed);
        let before = answered();
        // Only a standstill is a failure: a machine that runs other suites can be several times slower.
        for expected in (OPERATIONS_PER_STEP..=OPERATIONS_PER_PHASE).step_by(OPERATIONS_PER_STEP) {
            masters.eventually("the clients to make progress", || {
                ensure!(answered() >= before + expected, "{} answers", answered() - before);
                Ok(())
            });
        }
    }

    /// Lets the clients work for a time, whether or not the cluster answers.
    pub(crate) fn run_for(&self, duration: Duration) {
        self.runtime.block_on(async { tokio::time::sleep(duration).await });
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.shared.started_at.elapsed()
    }

    /// Stops the clients and returns their operations.
    pub(crate) fn end(self) -> Vec<Operation> {
        self.shared.stop.store(true, Ordering::Relaxed);
        self.clients.into_iter().flat_map(|client| join_stopped_client(&self.runtime, client)).collect()
    }
}

/// Waits for a client that was told to stop.
pub(crate) fn join_stopped_client<T>(runtime: &Handle, client: JoinHandle<T>) -> T {
    let ended = runtime.block_on(async { timeout(STOP_TIMEOUT, client).await });
    ended.expect("the client ends its last request").expect("the worker does not panic")
}
