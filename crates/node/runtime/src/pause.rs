//! Pauses pods for a limited time.
//!
//! A process of its own, the *guard*, freezes their cgroups. It thaws them when its input ends or the time is up. So
//! the pause also ends if the agent dies or hangs. If the guard dies, the agent thaws them, now or at its next start.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::SigSet;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::sync::OwnedMutexGuard;
use tokio::time::timeout;
use xebec_shares::KeyedLocks;

use crate::cgroup::{CgroupHierarchies, pod_cgroup};

/// The first argument with which the binary runs [`pause_main`].
pub const PAUSE_COMMAND: &str = "pause-pods";
/// The guard's lines after a success. Any other line is an error.
const FROZEN: &str = "frozen";
const THAWED: &str = "thawed in time";
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// No probe takes longer.
const REMEMBERED_TIME: Duration = Duration::from_secs(3600);

/// The pauses of a node's pods.
#[derive(Clone)]
pub(crate) struct NodePauses {
    hierarchies: CgroupHierarchies,
    node_cgroup: String,
    /// When the last pause of each pod has ended, or will end at the latest, by the pod's UID.
    ends: Arc<Mutex<HashMap<String, Instant>>>,
    /// By the pod's UID. The end of one pause would end another one of the same pod too.
    turns: Arc<KeyedLocks>,
}

impl NodePauses {
    /// Ends any pause whose guard has died with the last agent.
    pub(crate) fn open(hierarchies: CgroupHierarchies, node_cgroup: &str) -> Self {
        hierarchies.thaw_children(node_cgroup);
        Self { hierarchies, node_cgroup: node_cgroup.to_owned(), ends: Arc::default(), turns: Arc::default() }
    }

    pub(crate) async fn begin(&self, pod_uids: Vec<String>, limit: Duration) -> io::Result<PodPause> {
        let mut turns = Vec::new();
        for uid in BTreeSet::from_iter(&pod_uids) {
            let turn = timeout(limit, self.turns.acquire(uid)).await;
            turns.push(turn.map_err(|_| io::Error::other("another backup or export keeps a pod paused"))?);
        }
        let cgroups = Vec::from_iter(pod_uids.iter().map(|uid| pod_cgroup(&self.node_cgroup, uid)));
        let mut command = Command::new("/proc/self/exe");
        command.arg0("xebec").arg(PAUSE_COMMAND).arg(limit.as_millis().to_string()).args(&cgroups);
        // A signal to the agent's group must not reach it.
        let mut guard = command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        self.set_end(&pod_uids, Instant::now() + limit);
        let reports = BufReader::new(guard.stdout.take().expect("it is piped")).lines();
        let mut pause = PodPause { guard, reports, cgroups, pod_uids, node: self.clone(), _turns: turns };
        pause.expect_report(FROZEN).await?;
        Ok(pause)
    }

    pub(crate) fn ends_after(&self, pod_uid: &str, time: Instant) -> bool {
        self.ends().get(pod_uid).is_some_and(|end| *end > time)
    }

    fn set_end(&self, pod_uids: &[String], end: Instant) {
        let mut all = self.ends();
        all.retain(|_, earlier| earlier.elapsed() < REMEMBERED_TIME);
        all.extend(pod_uids.iter().map(|uid| (uid.clone(), end)));
    }

    fn ends(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.ends.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Pods whose processes are stopped. Dropping it ends the pause.
pub struct PodPause {
    guard: Child,
    reports: Lines<BufReader<ChildStdout>>,
    cgroups: Vec<String>,
    pod_uids: Vec<String>,
    node: NodePauses,
    _turns: Vec<OwnedMutexGuard<()>>,
}

impl PodPause {
    /// Lets the pods go on.
    ///
    /// # Errors
    /// If they have not been stopped for the whole time.
    pub async fn end(mut self) -> io::Result<()> {
        drop(self.guard.stdin.take());
        self.expect_report(THAWED).await
    }

    /// Lets the pods go on without the guard. [`PodPause::end`] then fails.
    pub fn thaw(&self) {
        self.cgroups.iter().for_each(|cgroup| self.node.hierarchies.thaw(cgroup));
    }

    async fn expect_report(&mut self, expected: &str) -> io::Result<()> {
        match self.reports.next_line().await? {
            Some(line) if line == expected => Ok(()),
            Some(line) => Err(io::Error::other(line)),
            None => Err(io::Error::other("the process that guards the pause has died")),
        }
    }
}

impl Drop for PodPause {
    fn drop(&mut self) {
        self.thaw();
        self.node.set_end(&self.pod_uids, Instant::now());
    }
}

/// The guard. Its arguments are the limit in milliseconds, and the cgroups.
pub fn pause_main(mut args: impl Iterator<Item = String>) {
    let limit = Duration::from_millis(args.next().and_then(|text| text.parse().ok()).unwrap_or_default());
    let cgroups = Vec::from_iter(args);
    let hierarchies = CgroupHierarchies::detect();
    let outcome = hold_frozen(&hierarchies, &cgroups, limit);
    cgroups.iter().for_each(|cgroup| hierarchies.thaw(cgroup));
    let report = outcome.map_or_else(|error| error.to_string(), |()| THAWED.to_owned());
    // The agent may be gone.
    let _ = writeln!(io::stdout(), "{report}");
}

fn hold_frozen(hierarchies: &CgroupHierarchies, cgroups: &[String], limit: Duration) -> io::Result<()> {
    SigSet::all().thread_block()?;
    let deadline = Instant::now() + limit;
    let too_long = || io::Error::other(format!("the pause has reached its limit of {limit:?}"));
    cgroups.iter().try_for_each(|cgroup| hierarchies.freeze(cgroup))?;
    while !cgroups.iter().all(|cgroup| hierarchies.is_frozen(cgroup)) {
        if Instant::now() >= deadline || has_input_ended(POLL_INTERVAL)? {
            return Err(too_long());
        }
    }
    writeln!(io::stdout(), "{FROZEN}")?;
    if !has_input_ended(deadline.saturating_duration_since(Instant::now()))? {
        return Err(too_long());
    }
    if !cgroups.iter().all(|cgroup| hierarchies.is_frozen(cgroup)) {
        return Err(io::Error::other("a pod has started or ended during the pause"));
    }
    Ok(())
}

fn has_input_ended(patience: Duration) -> io::Result<bool> {
    let input = io::stdin();
    let timeout = PollTimeout::try_from(patience).unwrap_or(PollTimeout::MAX);
    Ok(poll(&mut [PollFd::new(input.as_fd(), PollFlags::POLLIN)], timeout)? > 0)
}
