//! Consistency of three masters under concurrent writes, while masters are killed and frozen. Every
//! ConfigMap has a linearizable history, and every watcher sees each change once and in order.
//!
//! A failure prints its seed. Set `XEBEC_HISTORY_SEED` to reuse it, and `XEBEC_HISTORY_ROUNDS` to run
//! more rounds.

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

use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use xebec_tests::masters::Masters;

use change_watcher::{Changes, END_MARKER, follow_changes};
use fault::Fault;
use generated_names::GenerateNameClient;
use history_round::HistoryRound;
use linearizability::LinearizabilityChecker;
use master_connection::{MasterConnection, client};
use operation::{Operation, OperationKind, OperationResult};

/// One round per fault. `cargo xtask release-check faults` runs more.
const ROUNDS: u64 = 3;
const SEED: u64 = 20_261_218;
/// The watchers start at the revision of this ConfigMap.
const START_MARKER: &str = "the-start";
/// How long a watcher may take to see the last change.
const WATCHER_TIMEOUT: Duration = Duration::from_secs(20);

#[test]
fn histories_are_linearizable_and_watched_in_order_under_faults() {
    let (rounds, seed) =
        (number_from_env("XEBEC_HISTORY_ROUNDS", ROUNDS), number_from_env("XEBEC_HISTORY_SEED", SEED));
    let mut masters = Masters::three();
    let checker = LinearizabilityChecker::new();
    let runtime = Runtime::new().expect("the runtime starts");
    let connections = runtime.block_on(connect(&masters));
    let watchers = start_watchers(&runtime, &masters);
    let generated_names = GenerateNameClient::start(&runtime, connections.clone());
    let mut history = Vec::new();
    for round in 0..rounds {
        let fault = Fault::ALL[usize::try_from(round).expect("the index fits into usize") % Fault::ALL.len()];
        let clients = HistoryRound::start(&runtime, &connections, round, seed);
        clients.wait_for_progress(&masters);
        fault.inject(&mut masters, &clients);
        clients.wait_for_progress(&masters);
        let operations = clients.end(&runtime);
        let verdict = checker.check(&operations);
        verdict.unwrap_or_else(|reason| panic!("seed {seed}, round {round}, {fault:?}: {reason}"));
        history.extend(operations);
    }
    generated_names.check(&runtime, &masters);
    masters.xctl().run(&["create", "configmap", END_MARKER]).expect("the create succeeds");
    assert_all_writes_were_watched(&history, &join_watchers(&runtime, watchers));
}

fn number_from_env(variable: &str, default: u64) -> u64 {
    std::env::var(variable)
        .map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{variable}={text}")))
}

async fn connect(masters: &Masters) -> Vec<MasterConnection> {
    let mut connections = Vec::new();
    for name in masters.names() {
        connections.push(MasterConnection::open(masters, &name).await);
    }
    connections
}

/// Starts one watcher at each master.
fn start_watchers(runtime: &Runtime, masters: &Masters) -> Vec<JoinHandle<Changes>> {
    masters.xctl().run(&["create", "configmap", START_MARKER]).expect("the create succeeds");
    let marker = masters.xctl().json(&["get", "configmap", START_MARKER]).expect("the object exists");
    let revision = marker["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok());
    let revision: u64 = revision.expect("the revision is a number");
    let clients: Vec<_> = masters.names().iter().map(|name| client(masters, name)).collect();
    let start = |first| runtime.spawn(follow_changes(clients.clone(), first, revision));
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

/// Asserts that every version in a response and every acknowledged deletion appeared as an event.
fn assert_all_writes_were_watched(history: &[Operation], changes: &Changes) {
    for operation in history {
        let OperationResult::Done(version) = operation.answer else { continue };
        let expected = Some((operation.call.name.clone(), Some(version.value)));
        assert!(
            version.revision == 0 || changes.get(&version.revision).cloned() == expected,
            "no event: {operation:?}"
        );
    }
    let is_deletion = |operation: &&Operation| {
        operation.call.action == OperationKind::Delete && matches!(operation.answer, OperationResult::Done(_))
    };
    let deleted = history.iter().filter(is_deletion).count();
    let events = changes.values().filter(|(_, value)| value.is_none()).count();
    assert!(events >= deleted, "{deleted} deletions, but {events} events");
}
