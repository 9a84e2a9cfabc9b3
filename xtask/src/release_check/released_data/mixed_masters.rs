//! Checks an upgrade of three masters from the previous release.
//!
//! In its middle, any leader must keep its term, and each master must serve what the others have accepted. The upgrade
//! cannot be finished while a master has the previous release. A master can go back until it is finished, and not after.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use crate::commands::read_output;

const MASTERS: usize = 3;
/// The master that gets the new binary first, and later goes back.
const UPGRADED: usize = 2;
const FIRST_CLIENT_PORT: usize = 26_443;
const FIRST_PEER_PORT: usize = 26_543;
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Longer than the lifetime of any report or announcement between masters.
const QUIET_TIME: Duration = Duration::from_secs(6);
/// Each gives the upgraded master an even chance.
const MAX_ELECTIONS: usize = 30;
const FINISH_UPGRADE: [&str; 2] = ["cluster", "finish-upgrade"];

/// Dropping it kills the masters.
struct MixedCluster {
    /// Its `xctl` talks to all masters.
    new_binary: PathBuf,
    processes: Vec<Child>,
    dir: TempDir,
}

#[derive(Debug, PartialEq, Eq)]
struct LeaderAndTerm {
    leader: usize,
    term: u64,
}

pub(super) fn check(released_binary: &Path, new_binary: &Path) -> Result<()> {
    let mut cluster = MixedCluster::start(released_binary, new_binary)?;
    cluster.restart(UPGRADED, new_binary)?;
    cluster.check_steady("released-leader")?;
    cluster.check_finish_is_refused()?;
    cluster.elect_upgraded(released_binary)?;
    cluster.check_steady("new-leader")?;
    cluster.check_finish_is_refused()?;

    for index in (0..MASTERS).filter(|index| *index != UPGRADED) {
        cluster.restart(index, new_binary)?;
        cluster.await_leadership()?;
    }
    cluster.check_steady("all-new")?;
    cluster.restart(UPGRADED, released_binary)?;
    cluster.check_steady("gone-back").context("after a master has gone back")?;
    cluster.check_finish_is_refused()?;

    cluster.restart(UPGRADED, new_binary)?;
    cluster.check_steady("upgraded-again")?;
    cluster.xctl(0, &FINISH_UPGRADE).context("with only new masters")?;
    cluster.check_steady("finished")?;
    cluster.check_way_back_is_closed(released_binary)?;
    cluster.restart(UPGRADED, new_binary)?;
    cluster.check_steady("refused").context("after the previous release has refused the folder")
}

impl MixedCluster {
    fn start(released_binary: &Path, new_binary: &Path) -> Result<Self> {
        let mut cluster =
            Self { new_binary: new_binary.to_owned(), processes: Vec::new(), dir: tempfile::tempdir()? };
        for index in 0..MASTERS {
            fs::write(cluster.path(index, "toml"), cluster.config(index))?;
            if index > 0 {
                fs::write(cluster.path(index, "token"), cluster.xctl(0, &["token", "create", "--master"])?)?;
            }
            cluster.processes.push(cluster.spawn(index, released_binary)?);
            cluster.await_leadership()?;
        }
        Ok(cluster)
    }

    fn elect_upgraded(&mut self, released_binary: &Path) -> Result<()> {
        for _ in 0..MAX_ELECTIONS {
            match self.await_leadership()?.leader {
                UPGRADED => return Ok(()),
                released => self.restart(released, released_binary)?,
            }
        }
        anyhow::bail!("the upgraded master has won none of {MAX_ELECTIONS} elections")
    }

    /// Asks each master, of either release.
    fn check_finish_is_refused(&self) -> Result<()> {
        for index in 0..MASTERS {
            let output = self.command(index)?.args(FINISH_UPGRADE).output()?;
            ensure!(
                !output.status.success(),
                "`finish-upgrade` succeeds through {} while a master has the previous release",
                name(index)
            );
            print!("{} refuses: {}", name(index), String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    /// Leaves the master stopped.
    fn check_way_back_is_closed(&mut self, released_binary: &Path) -> Result<()> {
        self.restart(UPGRADED, released_binary)?;
        let deadline = Instant::now() + TIMEOUT;
        while self.processes[UPGRADED].try_wait()?.is_none() {
            ensure!(Instant::now() < deadline, "the previous release runs after the upgrade was finished");
            thread::sleep(POLL_INTERVAL);
        }
        let log = fs::read_to_string(self.path(UPGRADED, "log"))?;
        ensure!(
            log.contains("but the cluster needs"),
            "the previous release ends for another reason:\n{log}"
        );
        Ok(())
    }

    fn check_steady(&self, object_prefix: &str) -> Result<()> {
        let before = self.await_leadership()?;
        thread::sleep(QUIET_TIME);
        for writer in 0..MASTERS {
            let name = format!("{object_prefix}-{writer}");
            self.xctl(writer, &["create", "configmap", &name])?;
            (0..MASTERS).try_for_each(|reader| self.xctl(reader, &["get", "configmap", &name]).map(drop))?;
        }
        let after = self.await_leadership()?;
        ensure!(after == before, "{before:?} became {after:?} without a fault");
        Ok(())
    }

    /// Waits until all masters that were started are voters, and answer.
    fn await_leadership(&self) -> Result<LeaderAndTerm> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.read_leadership() {
                Err(_) if Instant::now() < deadline => thread::sleep(POLL_INTERVAL),
                outcome => return outcome,
            }
        }
    }

    fn read_leadership(&self) -> Result<LeaderAndTerm> {
        let started = self.processes.len();
        (0..started).try_for_each(|index| self.xctl(index, &["get", "namespace", "default"]).map(drop))?;
        // Its exit code only says whether the cluster has a master to spare.
        let text = String::from_utf8(
            self.command(0)?.args(["cluster", "status", "--output=json"]).output()?.stdout,
        )?;
        let status: xebec_json::Value = text.parse()?;
        let masters = status["masters"].as_array().into_iter().flatten();
        ensure!(
            masters.filter(|master| master["voter"] == true).count() == started,
            "a voter is missing: {text}"
        );
        let leader = (0..started).find(|index| status["leader"] == name(*index));
        Ok(LeaderAndTerm {
            leader: leader.context("no leader")?,
            term: status["term"].as_u64().context("no term")?,
        })
    }

    fn restart(&mut self, index: usize, binary: &Path) -> Result<()> {
        self.processes[index].kill()?;
        self.processes[index].wait()?;
        // The two others elect a leader among themselves.
        let other = (index + 1) % MASTERS;
        self.xctl(other, &["get", "namespace", "default"])?;
        self.processes[index] = self.spawn(index, binary)?;
        Ok(())
    }

    fn spawn(&self, index: usize, binary: &Path) -> Result<Child> {
        let log = File::options().create(true).append(true).open(self.path(index, "log"))?;
        Ok(Command::new(binary)
            .args(["master", "--config"])
            .arg(self.path(index, "toml"))
            .stderr(log)
            .spawn()?)
    }

    fn config(&self, index: usize) -> String {
        let dir = self.dir.path().display();
        let name = name(index);
        let role = if index == 0 {
            format!("bootstrap = true\nadmin_kubeconfig = \"{dir}/admin.kubeconfig\"")
        } else {
            format!("join = [\"{}\"]\ntoken_file = \"{dir}/{name}.token\"", client_address(0))
        };
        format!(
            "name = \"{name}\"\ndata_dir = \"{dir}/{name}\"\nclient_address = \"{}\"\npeer_address = \"127.0.0.1:{}\"\n{role}\n",
            client_address(index),
            FIRST_PEER_PORT + index
        )
    }

    fn path(&self, index: usize, extension: &str) -> PathBuf {
        self.dir.path().join(name(index)).with_extension(extension)
    }

    fn xctl(&self, index: usize, args: &[&str]) -> Result<String> {
        read_output(self.command(index)?.args(args))
    }

    /// An `xctl` that knows only one master.
    fn command(&self, index: usize) -> Result<Command> {
        let for_all = fs::read_to_string(self.dir.path().join("admin.kubeconfig"))?;
        let for_one = (0..MASTERS)
            .fold(for_all, |text, other| text.replace(&client_address(other), &client_address(index)));
        let kubeconfig = self.path(index, "kubeconfig");
        fs::write(&kubeconfig, for_one)?;
        let mut command = Command::new(&self.new_binary);
        command.args(["ctl", "--kubeconfig"]).arg(kubeconfig);
        Ok(command)
    }
}

impl Drop for MixedCluster {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // It may have exited already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn name(index: usize) -> String {
    format!("m{}", index + 1)
}

fn client_address(index: usize) -> String {
    format!("127.0.0.1:{}", FIRST_CLIENT_PORT + index)
}
