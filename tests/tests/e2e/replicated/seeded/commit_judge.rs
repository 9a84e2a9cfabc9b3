//! Runs pgbench again and again. Before each run, the database must have each row that the earlier ones were confirmed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};

use anyhow::{Result, ensure};
use xebec_tests::guest_cluster::GUEST_TIMEOUT;
use xebec_tests::guest_database::GuestDatabase;
use xebec_tests::waiting::{eventually, try_eventually};

/// A faster load would only take the CPU from the guests' agents.
const LOAD: [&str; 3] = ["--client=2", "--rate=10", "--time=2"];

#[derive(Default)]
struct JudgeState {
    /// The rows that the database must have.
    confirmed: AtomicU64,
    /// The runs with a commit.
    runs: AtomicU64,
    is_stopped: AtomicBool,
}

pub(super) struct CommitJudge {
    state: Arc<JudgeState>,
    thread: JoinHandle<()>,
}

impl CommitJudge {
    pub(super) fn start(database: GuestDatabase) -> Self {
        let state = Arc::<JudgeState>::default();
        let shared = state.clone();
        Self { state, thread: thread::spawn(move || judge(&database, &shared)) }
    }

    pub(super) fn confirmed(&self) -> u64 {
        self.state.confirmed.load(Ordering::Relaxed)
    }

    /// Returns after a run that has begun after this call.
    pub(super) fn wait_for_commits(&self) {
        let runs = || self.state.runs.load(Ordering::Relaxed);
        let wanted = runs() + 2;
        eventually("further commits", GUEST_TIMEOUT, || {
            assert!(!self.thread.is_finished(), "the judge of the commits has failed");
            ensure!(runs() >= wanted, "there are none");
            Ok(())
        });
    }

    pub(super) fn stop(self) {
        self.state.is_stopped.store(true, Ordering::Relaxed);
        self.thread.join().expect("no commit is lost");
    }
}

fn judge(database: &GuestDatabase, state: &JudgeState) {
    let count_rows =
        || -> Result<u64> { Ok(database.query("select count(*) from pgbench_history")?.parse()?) };
    loop {
        let rows = try_eventually("the database", 2 * GUEST_TIMEOUT, count_rows).expect("it comes back");
        let confirmed = state.confirmed.load(Ordering::Relaxed);
        assert!(rows >= confirmed, "a confirmed commit is lost: {rows} of {confirmed} rows are left");
        if state.is_stopped.load(Ordering::Relaxed) {
            return;
        }
        // A row that a client has seen is as good as confirmed. So those without an answer hide no later loss.
        let commits = database.run_pgbench(&LOAD).map_or(0, |run| run.confirmed_commits);
        state.confirmed.store(rows + commits, Ordering::Relaxed);
        state.runs.fetch_add(u64::from(commits > 0), Ordering::Relaxed);
    }
}
