//! Every acknowledged write survives repeated power losses. A power loss drops all unsynced data (see
//! [`disk`]). In every second run random unsynced pages survive, because a disk may write in any order.

mod crash_image;
mod disk;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use crash_image::SeededRandom;
use xebec_state::TransactionReply;

use crate::{child_process, single_node};

/// The size and revision of each object's last acknowledged write.
type AcknowledgedWrites = BTreeMap<String, (usize, u64)>;

/// One for each combination of faults. `XEBEC_POWER_LOSS_RUNS` sets another number.
const RUNS: u64 = 6;
const WRITERS: u64 = 32;
const IGNORE_SYNC_VARIABLE: &str = "XEBEC_TEST_DISK_IGNORES_SYNC";

/// Writes until it is killed, and reports each answer.
#[test]
#[ignore = "runs only as the child of the tests below"]
fn child_that_is_killed() {
    let Some(dir) = std::env::var_os(child_process::DIR_VARIABLE).map(PathBuf::from) else { return };
    let new = !dir.join("live/log").exists();
    disk::watch(&dir.join("live"), &dir.join("durable"), std::env::var_os(IGNORE_SYNC_VARIABLE).is_some());
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let node = Arc::new(single_node::start(&dir.join("live"), new).await);
        let base = node.state().revision();
        let writers = (0..WRITERS).map(|writer| tokio::spawn(write_forever(node.clone(), writer, base)));
        futures::future::join_all(writers).await;
    });
}

async fn write_forever(node: Arc<xebec_raft::RaftNode>, writer: u64, base: u64) {
    for number in 0.. {
        // Half of the writes replace one of a few objects; some are so large that segments are reused.
        let name =
            if number % 2 == 0 { format!("hot-{writer}") } else { format!("w-{writer}-{base}-{number}") };
        let bytes = if number % 16 == 6 { 300_000 } else { 200 + (number % 1_000) as usize };
        let reply = node.propose(&single_node::put(&name, bytes)).await.expect("accepted");
        let TransactionReply::Applied { revisions } = reply else { panic!("{reply:?}") };
        child_process::report(&format!("answered {name} {bytes} {}", revisions[0]));
    }
}

/// Runs a child until it has reported `answers` writes, kills it, and records all reported writes.
fn run_and_kill(dir: &Path, answers: u64, ignores_sync: bool, acknowledged: &mut AcknowledgedWrites) {
    let [program, arguments @ ..] = child_process::command_line("power_loss::child_that_is_killed");
    let mut command = Command::new(program);
    command.args(arguments).env(child_process::DIR_VARIABLE, dir).stdout(Stdio::piped());
    if ignores_sync {
        command.env(IGNORE_SYNC_VARIABLE, "1");
    }
    let mut child = command.spawn().expect("running");
    let lines = BufReader::new(child.stdout.take().expect("piped")).lines();
    let mut seen = 0;
    for line in lines {
        let line = line.expect("text");
        let Some(answer) = line.strip_prefix("answered ") else { continue };
        let words: Vec<&str> = answer.split(' ').collect();
        let number = |offset: usize| words[offset].parse::<u64>().expect("a number");
        acknowledged.insert(words[0].to_owned(), (number(1) as usize, number(2)));
        seen += 1;
        if seen == answers {
            child.kill().expect("was running");
        }
    }
    child.wait().expect("ended");
    assert!(seen >= answers, "the child ended by itself after {seen} answers");
}

/// The acknowledged writes that are missing from the data folder.
fn lost_writes(dir: &Path, acknowledged: &AcknowledgedWrites) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let node = single_node::start(&dir.join("live"), false).await;
        let state = node.state();
        let kept = |name: &str, bytes: usize, revision: u64| {
            let Some(entry) = state.get(&single_node::key(name)) else { return false };
            let length = entry.value.len();
            let is_intact = entry.value == single_node::value(name, length);
            // A later write of the same object may have been committed but not acknowledged.
            is_intact && (entry.revision > revision || (entry.revision, length) == (revision, bytes))
        };
        let lost_writes =
            acknowledged.iter().filter(|(name, (bytes, revision))| !kept(name, *bytes, *revision));
        let found =
            |name| state.get(&single_node::key(name)).map(|entry| (entry.value.len(), entry.revision));
        let lost_writes = lost_writes
            .map(|(name, acknowledged)| {
                format!("{name}: acknowledged {acknowledged:?}, found {:?}", found(name))
            })
            .collect();
        node.shutdown().await;
        lost_writes
    })
}

#[test]
fn power_loss_loses_no_acknowledged_write() {
    let runs = std::env::var("XEBEC_POWER_LOSS_RUNS").map_or(RUNS, |text| text.parse().expect("a number"));
    for seed in 0..runs {
        let dir = tempfile::tempdir().expect("temporary folder");
        let mut random = SeededRandom::new(seed);
        let mut acknowledged = BTreeMap::new();
        // The second round begins with the recovery from the first. In every third run the first child
        // is killed without a power loss. Its unsynced data stays in the page cache, and the second
        // child must not treat it as durable.
        for round in 0..2 {
            run_and_kill(dir.path(), 1 + random.below(3_000), false, &mut acknowledged);
            if round == 1 || seed % 3 != 2 {
                let keep_some = seed % 2 == 1;
                crash_image::lose_power(dir.path(), keep_some.then_some(&mut random));
            }
        }
        assert_eq!(
            lost_writes(dir.path(), &acknowledged),
            Vec::<String>::new(),
            "run {seed}, {} objects",
            acknowledged.len()
        );
        let blobs = std::fs::read_dir(dir.path().join("live/state/blobs")).map_or(0, Iterator::count);
        assert_eq!(blobs, 0, "run {seed}: sled never syncs its blobs");
    }
}

#[test]
fn disk_that_ignores_syncs_loses_everything() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut acknowledged = BTreeMap::new();
    run_and_kill(dir.path(), 500, true, &mut acknowledged);
    crash_image::lose_power(dir.path(), None);
    let left = std::fs::read_dir(dir.path().join("live")).map_or(0, Iterator::count);
    assert_eq!(left, 0, "nothing was ever synced, so nothing may be left");
}
