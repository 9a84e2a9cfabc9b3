//! A member loses its power, again and again: every answered write is read back. What is
//! lost is what was not synced (`disk.rs`); in every second run some of that survives
//! all the same, page by page, as a disk may write in any order.

mod crash_image;
mod disk;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use crash_image::Random;
use xebec_state::Reply;

use crate::{child_process, single_node};

/// Each object's last answered write: its bytes and its revision.
type Told = BTreeMap<String, (usize, u64)>;

const RUNS: u64 = 20;
const WRITERS: u64 = 32;
const LIES: &str = "XEBEC_TEST_DISK_LIES";

/// Writes until it is killed, telling each answer.
#[test]
#[ignore = "runs only as the child of the tests below"]
fn child_that_is_killed() {
    let Some(dir) = std::env::var_os(child_process::FOLDER).map(PathBuf::from) else { return };
    let new = !dir.join("live/log").exists();
    disk::watch(&dir.join("live"), &dir.join("durable"), std::env::var_os(LIES).is_some());
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let node = Arc::new(single_node::alone(&dir.join("live"), new).await);
        let base = node.state().revision();
        let writers = (0..WRITERS).map(|writer| tokio::spawn(write_on(node.clone(), writer, base)));
        futures::future::join_all(writers).await;
    });
}

async fn write_on(node: Arc<xebec_raft::Node>, writer: u64, base: u64) {
    for number in 0.. {
        // Half of the writes replace one of a few objects; some are larger than a chunk.
        let name =
            if number % 2 == 0 { format!("hot-{writer}") } else { format!("w-{writer}-{base}-{number}") };
        let bytes = if number % 97 == 7 { 150_000 } else { 200 + (number % 1_000) as usize };
        let reply = node.propose(&single_node::put(&name, bytes)).await.expect("accepted");
        let Reply::Applied { revisions } = reply else { panic!("{reply:?}") };
        child_process::tell(&format!("answered {name} {bytes} {}", revisions[0]));
    }
}

/// Runs a child until it has told so many answers, kills it, and notes all it told.
fn run_and_kill(dir: &Path, answers: u64, lies: bool, told: &mut Told) {
    let [me, arguments @ ..] = child_process::again("power_loss::child_that_is_killed");
    let mut command = Command::new(me);
    command.args(arguments).env(child_process::FOLDER, dir).stdout(Stdio::piped());
    if lies {
        command.env(LIES, "1");
    }
    let mut child = command.spawn().expect("runs");
    let lines = BufReader::new(child.stdout.take().expect("piped")).lines();
    let mut seen = 0;
    for line in lines {
        let line = line.expect("text");
        let Some(answer) = line.strip_prefix("answered ") else { continue };
        let words: Vec<&str> = answer.split(' ').collect();
        let number = |at: usize| words[at].parse::<u64>().expect("a number");
        told.insert(words[0].to_owned(), (number(1) as usize, number(2)));
        seen += 1;
        if seen == answers {
            child.kill().expect("was running");
        }
    }
    child.wait().expect("ended");
    assert!(seen >= answers, "the child ended by itself after {seen} answers");
}

/// The answered writes that the folder does not hold any more.
fn lost(dir: &Path, told: &Told) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let node = single_node::alone(&dir.join("live"), false).await;
        let state = node.state();
        let kept = |name: &str, bytes: usize, revision: u64| {
            let Some(entry) = state.get(&single_node::key(name)) else { return false };
            let length = entry.value.len();
            let whole = entry.value == single_node::value(name, length);
            // A later write of the same object may have been made and not answered.
            whole && (entry.revision > revision || (entry.revision, length) == (revision, bytes))
        };
        let lost = told.iter().filter(|(name, (bytes, revision))| !kept(name, *bytes, *revision));
        let found =
            |name| state.get(&single_node::key(name)).map(|entry| (entry.value.len(), entry.revision));
        let lost =
            lost.map(|(name, told)| format!("{name}: told {told:?}, found {:?}", found(name))).collect();
        node.shutdown().await;
        lost
    })
}

#[test]
fn twenty_power_losses_lose_no_answered_write() {
    for seed in 0..RUNS {
        let dir = tempfile::tempdir().expect("a folder");
        let mut random = Random::new(seed);
        let mut told = BTreeMap::new();
        // The second round begins with the recovery from the first. Every third time the
        // first is only killed: what it did not sync is still in the page cache, and must
        // not be taken for synced by the second.
        for round in 0..2 {
            run_and_kill(dir.path(), 1 + random.below(3_000), false, &mut told);
            if round == 1 || seed % 3 != 2 {
                let keep_some = seed % 2 == 1;
                crash_image::lose_power(dir.path(), keep_some.then_some(&mut random));
            }
        }
        assert_eq!(lost(dir.path(), &told), Vec::<String>::new(), "run {seed}, told {}", told.len());
        for database in ["log", "state"] {
            let blobs = dir.path().join("live").join(database).join("blobs");
            assert_eq!(
                std::fs::read_dir(blobs).map_or(0, Iterator::count),
                0,
                "run {seed}: sled never syncs its blobs"
            );
        }
    }
}

#[test]
fn a_disk_that_lies_about_syncing_is_noticed() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut told = BTreeMap::new();
    run_and_kill(dir.path(), 500, true, &mut told);
    crash_image::lose_power(dir.path(), None);
    let left = std::fs::read_dir(dir.path().join("live")).map_or(0, Iterator::count);
    assert_eq!(left, 0, "nothing was ever synced, so nothing may be left");
}
