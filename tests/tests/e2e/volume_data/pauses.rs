//! The pause of a backup ends, whatever happens meanwhile. A test makes it last by stopping the worker in it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{fs, thread};

use anyhow::{Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_tests::child_process::{KillOnDrop, expect_success};
use xebec_tests::demo::Demo;
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;

use super::backups::{back_up_ledger, count_lines};
use super::{TIMEOUT, xctl};

/// The ledger's pod, as its node's kernel sees it.
struct PausablePod {
    node: String,
    /// The files that say whether it is frozen, on cgroup v1 and v2.
    states: [PathBuf; 2],
}

impl PausablePod {
    fn find(demo: &Demo) -> Self {
        let node = xctl(demo, "get pod/ledger-0 -o jsonpath={.spec.nodeName}");
        let uid = xctl(demo, "get pod/ledger-0 -o jsonpath={.metadata.uid}");
        let states = [
            format!("/sys/fs/cgroup/freezer/xebec/{node}/pod{uid}/freezer.state").into(),
            format!("/sys/fs/cgroup/xebec/{node}/pod{uid}/cgroup.freeze").into(),
        ];
        Self { node, states }
    }

    fn is_paused(&self) -> bool {
        self.states.iter().flat_map(fs::read_to_string).any(|state| !["THAWED", "0"].contains(&state.trim()))
    }

    /// Returns the `xctl` that waits for the backup. Fails if the pause was over too soon.
    fn catch_in_pause(&self, demo: &Demo) -> Result<KillOnDrop> {
        let mut command = Xctl::new(&demo.kubeconfig()).command(&["volume", "backup", "folder-ledger-0"]);
        let mut backup = KillOnDrop(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
        while !self.is_paused() {
            ensure!(backup.0.try_wait()?.is_none(), "no pause was seen");
            thread::yield_now();
        }
        signal_workers(Signal::SIGSTOP);
        // By its end, the agent has read what the worker had sent.
        xctl(demo, "logs ledger-0");
        if !self.is_paused() {
            signal_workers(Signal::SIGCONT);
            backup.0.wait()?;
            anyhow::bail!("the pause was over");
        }
        Ok(backup)
    }

    fn wait_for_end_of_pause(&self) {
        eventually("the end of the pause", TIMEOUT, || {
            ensure!(!self.is_paused());
            Ok(())
        });
    }
}

fn find_workers() -> Vec<i32> {
    pids_with_command_line(b"xebec\0backup-worker\0")
}

/// The pods wait for the first thread of the node's worker, so only that one has the usual priority.
fn assert_paused_worker_gives_way() {
    let check = |pid: i32| {
        assert_eq!(fs::read_to_string(format!("/proc/{pid}/oom_score_adj")).expect("read"), "1000\n");
        let threads = expect_success(Command::new("ps").args(["-Lo", "ni=", "-p", &pid.to_string()]));
        let others = BTreeSet::from_iter(threads.split_whitespace().skip(1));
        assert_eq!(others, BTreeSet::from(["19"]), "{threads}");
    };
    let workers = find_workers();
    assert_eq!(workers.len(), 2, "a backup has a worker on its node, and a gateway");
    workers.into_iter().for_each(check);
}

fn signal_workers(signal: Signal) {
    for pid in find_workers() {
        // It may have ended.
        let _ = kill(Pid::from_raw(pid), signal);
    }
}

pub(crate) fn a_pause_ends_at_its_limit_and_fails_no_probe(demo: &Demo) {
    back_up_ledger(demo);
    let pod = PausablePod::find(demo);
    let mut backup = eventually("a pause", TIMEOUT, || pod.catch_in_pause(demo));
    assert_paused_worker_gives_way();
    pod.wait_for_end_of_pause();
    signal_workers(Signal::SIGCONT);
    assert!(!backup.0.wait().expect("it ends").success());
    let backups = xctl(demo, "volume backups folder-ledger-0");
    assert!(backups.ends_with("no: the pause has reached its limit of 10s"), "{backups}");
    xctl(demo, "volume backup folder-ledger-0");
    let status = xctl(demo, "get pod/ledger-0 -o jsonpath={.status.containerStatuses[0].restartCount}");
    assert_eq!(status, "0");
}

pub(crate) fn a_pause_ends_with_its_agent(demo: &Demo) {
    back_up_ledger(demo);
    // Longer than this test waits.
    xctl(demo, "annotate pvc/folder-ledger-0 pvc/disk-ledger-0 xebec.io/backup-pause-seconds=300");
    let pod = PausablePod::find(demo);
    let _backup = eventually("a pause", TIMEOUT, || pod.catch_in_pause(demo));
    demo.kill_component(&pod.node);
    pod.wait_for_end_of_pause();
    signal_workers(Signal::SIGCONT);

    demo.run_up_script();
    let lines = count_lines(demo, "ledger-0", "folder");
    eventually("the next backup", TIMEOUT, || demo.xctl(&["volume", "backup", "folder-ledger-0"]));
    assert!(count_lines(demo, "ledger-0", "folder") > lines);
}
