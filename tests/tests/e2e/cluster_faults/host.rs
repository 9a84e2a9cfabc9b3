//! A host of the cluster: its disk, its configuration, and the service that runs its master or agent.

use std::fmt;
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context as _, Result};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_tests::child_process::KillOnDrop;
use xebec_tests::small_disk::SmallDisk;
use xebec_tests::waiting::try_eventually;

use super::narrate;

pub(crate) const MASTERS: [HostName; 3] = [HostName::Master(1), HostName::Master(2), HostName::Master(3)];
pub(crate) const NODES: [HostName; 3] = [HostName::Node(1), HostName::Node(2), HostName::Node(3)];

/// How long a process may take to stop before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The names and addresses are those of `scripts/hosts.sh`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HostName {
    Master(u8),
    Node(u8),
}

impl HostName {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        MASTERS.into_iter().chain(NODES)
    }

    pub(crate) fn address(self) -> Ipv4Addr {
        match self {
            Self::Master(number) => Ipv4Addr::new(10, 99, 0, 10 + number),
            Self::Node(number) => Ipv4Addr::new(10, 99, 0, 20 + number),
        }
    }

    pub(crate) fn other_masters(self) -> impl Iterator<Item = Self> {
        MASTERS.into_iter().filter(move |master| *master != self)
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Master(number) => write!(formatter, "m{number}"),
            Self::Node(number) => write!(formatter, "n{number}"),
        }
    }
}

pub(crate) struct ClusterHost {
    name: HostName,
    /// Has the program, the configuration, the token and the log.
    dir: PathBuf,
    process: Mutex<Option<KillOnDrop>>,
    /// Has the data folder.
    pub(crate) disk: SmallDisk,
}

impl ClusterHost {
    pub(crate) fn new(name: HostName, cluster_dir: &Path) -> Self {
        let dir = cluster_dir.join(name.to_string());
        fs::create_dir_all(&dir).expect("the folder is created");
        // A node holds the program as an image, and two of them after an upgrade.
        let disk = SmallDisk::mount(if MASTERS.contains(&name) { 384 } else { 1536 });
        Self { name, dir, process: Mutex::default(), disk }
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.disk.path().join("data")
    }

    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.dir.join("admin.kubeconfig")
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// Replaces the program as a package does.
    pub(crate) fn install(&self, program: &Path) -> Result<()> {
        let unpacked = self.dir.join("xebec.new");
        fs::hard_link(program, &unpacked)?;
        Ok(fs::rename(unpacked, self.dir.join("xebec"))?)
    }

    /// Writes the configuration. A master without a token founds the cluster.
    pub(crate) fn configure(&self, token: Option<&str>) -> Result<()> {
        let name = self.name;
        let address = name.address();
        let token_file = self.dir.join("token");
        let mut masters: Vec<_> =
            name.other_masters().map(|master| format!("{}:6443", master.address())).collect();
        let mut lines = vec![
            format!("name = '{name}'"),
            format!("data_dir = {:?}", self.data_dir()),
            format!("token_file = {token_file:?}"),
        ];
        match name {
            HostName::Master(_) => lines.extend([
                format!("client_address = '{address}:6443'"),
                format!("peer_address = '{address}:6444'"),
                format!("bootstrap = {}", token.is_none()),
                format!("join = {masters:?}"),
                format!("admin_kubeconfig = {:?}", self.kubeconfig()),
                "cluster.store_quota = '16Mi'".to_owned(),
            ]),
            HostName::Node(number) => {
                // Each master gets an agent to lose.
                masters.rotate_left(usize::from(number - 1));
                lines.extend([
                    format!("address = '{address}'"),
                    format!("masters = {masters:?}"),
                    format!("images_dir = {:?}", self.dir.with_file_name("images")),
                    "eviction.pressure_transition_seconds = 5".to_owned(),
                ]);
            }
        }
        if let Some(token) = token {
            fs::write(token_file, token)?;
        }
        Ok(fs::write(self.dir.join("config.toml"), lines.join("\n"))?)
    }

    /// Returns `xebec SUBCOMMAND` with this host's program, network and configuration.
    pub(crate) fn command(&self, subcommand: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("xeb-{}", self.name)]).arg(self.dir.join("xebec"));
        command.args([subcommand, "--config"]).arg(self.dir.join("config.toml"));
        command.env("XEBEC_DEMO_HOST", self.name.to_string()).stdin(Stdio::null());
        command
    }

    /// Starts the service unless it runs, as systemd does. `is_enabled` is asked while nobody can stop the service.
    pub(crate) fn keep_running(&self, is_enabled: impl FnOnce() -> bool) -> Result<()> {
        let mut process = self.process();
        if let Some(KillOnDrop(child)) = process.as_mut()
            && let Some(status) = child.try_wait()?
        {
            narrate(&format!("{} has ended: {status}", self.name));
            *process = None;
        }
        if process.is_none() && self.dir.join("config.toml").exists() && is_enabled() {
            let log = File::options().create(true).append(true).open(self.dir.join("log"))?;
            let mut command = self.command(if MASTERS.contains(&self.name) { "master" } else { "node" });
            *process = Some(KillOnDrop(command.stdout(log.try_clone()?).stderr(log).spawn()?));
        }
        Ok(())
    }

    /// The process of the service, if it runs.
    pub(crate) fn pid(&self) -> Option<Pid> {
        self.process().as_ref().map(pid_of)
    }

    /// Ends the process of the service, and waits for that.
    pub(crate) fn stop(&self, signal: Signal) {
        let mut slot = self.process();
        let Some(mut process) = slot.take() else { return };
        for signal in [signal, Signal::SIGCONT] {
            kill(pid_of(&process), signal).expect("a child exists until it is reaped");
        }
        if try_eventually("the exit", STOP_TIMEOUT, || process.0.try_wait()?.context("it runs")).is_err() {
            narrate(&format!("{} does not stop, and is killed", self.name));
        }
    }

    fn process(&self) -> MutexGuard<'_, Option<KillOnDrop>> {
        self.process.lock().expect("lock is not poisoned")
    }
}

fn pid_of(process: &KillOnDrop) -> Pid {
    Pid::from_raw(process.0.id().cast_signed())
}
