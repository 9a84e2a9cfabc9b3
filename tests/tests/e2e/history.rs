//! Consistency of real masters under concurrent writes and faults. Every ConfigMap has a linearizable
//! history, and every watcher sees exactly its changes, in order.
//!
//! A seed decides the number of masters, the order of the faults, their victims and their lengths.
//! `cargo xtask faults` runs other seeds than the one here, and begins each on the last release.

mod change_watcher;
mod fault;
mod generated_names;
mod history_client;
mod history_round;
mod linearizability;
mod master_connection;
mod object_request;
mod operation;
mod stale_decisions;

use std::env;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use xebec_tests::masters::Masters;
use xebec_tests::{independent_tests, programs, suite};

use change_watcher::{Changes, END_MARKER, follow_changes};
use fault::{Fault, FaultInjection};
use generated_names::GenerateNameClient;
use history_round::HistoryRound;
use linearizability::LinearizabilityChecker;
use master_connection::{MasterConnection, client};

const SEED: u64 = 20_261_218;
/// How long a watcher may take to see the last change.
const WATCHER_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        histories_are_linearizable_and_watched_in_order_under_faults,
        linearizability::tests::missing_invented_and_altered_events_are_found,
        linearizability::tests::two_winners_lost_writes_and_second_deletes_are_found,
        stale_decisions::lagging_master_does_not_mistake_a_write_for_a_no_op,
        stale_decisions::thawed_master_does_not_mistake_a_write_for_a_no_op,
    ])
}

fn histories_are_linearizable_and_watched_in_order_under_faults() {
    let seed = seed();
    let first_program = env::var_os("XEBEC_FAULTS_FIRST_BINARY").map_or_else(programs::xebec, PathBuf::from);
    let count = if seed.is_multiple_of(2) { 3 } else { 5 };
    let Some(mut masters) = Masters::on_hosts_with_disks(count, &first_program) else { return };
    let checker = LinearizabilityChecker::new();
    let mut random = StdRng::seed_from_u64(seed);
    let runtime = Runtime::new().expect("the runtime starts");
    let connections = runtime.block_on(connect(&masters));
    let generated_names = GenerateNameClient::start(&runtime, connections.clone());
    for (round, fault) in (0..).zip(schedule(&mut random)) {
        let watchers = start_watchers(&runtime, &masters, round, fault);
        let clients = HistoryRound::start(&runtime, &connections, round, seed);
        clients.wait_for_progress(&masters);
        FaultInjection::new(&mut masters, &clients, &mut random).run(fault);
        clients.wait_for_progress(&masters);
        let operations = clients.end();
        create_marker(&masters, &format!("{END_MARKER}{round}"));
        let verdict = checker.check(&operations, &join_watchers(&runtime, watchers));
        verdict.unwrap_or_else(|reason| panic!("seed {seed}, round {round}, {fault:?}: {reason}"));
    }
    generated_names.check(&runtime, &masters);
    masters.names().iter().for_each(|name| masters.assert_healthy(name));
}

fn seed() -> u64 {
    env::var("XEBEC_FAULTS_SEED").map_or(SEED, |text| text.parse().expect("the seed is a number"))
}

/// Every fault once. The upgrade comes first, so that all others meet the binary under test.
fn schedule(random: &mut StdRng) -> [Fault; Fault::ALL.len()] {
    let mut faults = Fault::ALL;
    faults.shuffle(random);
    faults.sort_by_key(|fault| *fault != Fault::RollingUpgrade);
    faults
}

/// Returns the revision of the new ConfigMap.
fn create_marker(masters: &Masters, name: &str) -> u64 {
    let marker = masters.eventually("a marker", || {
        let created = masters.xctl().json(&["create", "configmap", name]);
        created.or_else(|_| masters.xctl().json(&["get", "configmap", name]))
    });
    marker["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok()).expect("a revision")
}

async fn connect(masters: &Masters) -> Vec<MasterConnection> {
    let mut connections = Vec::new();
    for name in masters.names() {
        connections.push(MasterConnection::open(masters, &name).await);
    }
    connections
}

/// Starts one watcher at each master.
fn start_watchers(
    runtime: &Runtime,
    masters: &Masters,
    round: u64,
    fault: Fault,
) -> Vec<JoinHandle<Changes>> {
    let revision = create_marker(masters, &format!("start-{round}"));
    let clients: Vec<_> = masters.names().iter().map(|name| client(masters, name)).collect();
    let max_expired = if fault.keeps_logs() { 0 } else { clients.len() / 2 };
    let start = |first| runtime.spawn(follow_changes(clients.clone(), first, revision, max_expired));
    (0..clients.len()).map(start).collect()
}

/// Waits for the watchers, asserts that they saw the same changes, and returns these.
fn join_watchers(runtime: &Runtime, watchers: Vec<JoinHandle<Changes>>) -> Changes {
    let end = |watcher| runtime.block_on(async { timeout(WATCHER_TIMEOUT, watcher).await });
    let seen = watchers.into_iter().map(|watcher| {
        end(watcher).expect("the watcher reaches the end marker").expect("the worker does not panic")
    });
    let seen: Vec<Changes> = seen.collect();
    assert!(seen.iter().all(|changes| *changes == seen[0]), "the watchers saw different changes");
    seen.into_iter().next().expect("there is a watcher")
}
