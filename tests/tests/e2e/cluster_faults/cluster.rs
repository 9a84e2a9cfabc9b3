//! Three masters and three nodes that run the shop, and what their operator does with them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context as _, Result, ensure};
use xebec_tests::child_process::expect_success;
use xebec_tests::demo_hosts::script_functions;
use xebec_tests::programs;
use xebec_tests::skips::root_or_skip;
use xebec_tests::suite::SharedCluster;
use xebec_tests::waiting::try_eventually;
use xebec_tests::xctl::Xctl;

use super::host::{ClusterHost, HostName, MASTERS, NODES};
use super::impairment::ImpairmentRegistry;
use super::{health, narrate};

/// How long the operator repeats a step. The other event may be in its way for a minute.
const STEP_TIMEOUT: Duration = Duration::from_secs(150);
const RESTART_DELAY: Duration = Duration::from_millis(500);
/// How many lines of each host's log a failure prints.
const LOG_LINES: usize = 300;

/// Everything ends with the sandbox of the test.
pub(crate) struct FaultCluster {
    pub(crate) dir: PathBuf,
    pub(crate) impairments: ImpairmentRegistry,
    hosts: BTreeMap<HostName, ClusterHost>,
    /// The master that has founded or restored the cluster. The operator uses its kubeconfig.
    founder: Mutex<HostName>,
}

impl FaultCluster {
    /// Creates the hosts, and starts nothing. `None` without root.
    pub(crate) fn create() -> Option<Self> {
        if !root_or_skip("network namespaces, mounts and cgroups") {
            return None;
        }
        let dir = PathBuf::from(env::var_os("XEBEC_DEMO_DIR").expect("the sandbox names a folder"));
        let hosts = HostName::all().map(|name| (name, ClusterHost::new(name, &dir))).collect();
        run_demo_functions("make_hosts; make_busybox_image");
        Some(Self { dir, hosts, impairments: ImpairmentRegistry::default(), founder: Mutex::new(MASTERS[0]) })
    }

    /// Starts each configured host's service, and again whenever it has ended.
    pub(crate) fn supervise(&self, is_over: &AtomicBool) {
        thread::scope(|scope| {
            for (&name, host) in &self.hosts {
                scope.spawn(move || {
                    while !is_over.load(Ordering::Relaxed) {
                        host.keep_running(|| !self.impairments.keeps_stopped(name))
                            .expect("the service starts");
                        thread::park_timeout(RESTART_DELAY);
                    }
                });
            }
        });
    }

    pub(crate) fn boot(&self, will_be_upgraded: bool) -> Result<()> {
        fs::copy(programs::xebec(), self.program())?;
        let program = if will_be_upgraded { self.copy_earlier_program()? } else { self.program() };
        self.hosts.values().try_for_each(|host| host.install(&program))?;
        self.host(self.founder()).configure(None)?;
        self.hand_out_master_tokens()?;
        repeat("three masters", || health::check_masters(self))?;
        self.hand_out_node_tokens()?;
        repeat("three nodes", || health::check_nodes(&self.xctl().reader()))?;

        let witness = self.dir.join("witness");
        let manifest = self.dir.join("shop.yaml");
        fs::create_dir(&witness)?;
        fs::write(&manifest, include_str!("shop.yaml").replace("WITNESS_DIR", &witness.to_string_lossy()))?;
        self.operate(&format!("apply -n shop -f {}", manifest.display())).map(drop)
    }

    /// The program under test.
    pub(crate) fn program(&self) -> PathBuf {
        self.dir.join("xebec")
    }

    fn copy_earlier_program(&self) -> Result<PathBuf> {
        let copy = self.dir.join("xebec-earlier");
        fs::copy(
            env::var_os("XEBEC_FAULTS_FIRST_BINARY").map_or_else(programs::xebec, PathBuf::from),
            &copy,
        )?;
        // With one more byte, even the program under test counts as another build.
        File::options().append(true).open(&copy)?.write_all(&[0])?;
        Ok(copy)
    }

    pub(crate) fn hand_out_master_tokens(&self) -> Result<()> {
        for master in self.founder().other_masters() {
            self.host(master).configure(Some(&self.operate("token create --master")?))?;
        }
        Ok(())
    }

    pub(crate) fn hand_out_node_tokens(&self) -> Result<()> {
        let token = self.operate("token create")?;
        NODES.into_iter().try_for_each(|node| self.host(node).configure(Some(&token)))
    }

    pub(crate) fn host(&self, name: HostName) -> &ClusterHost {
        &self.hosts[&name]
    }

    pub(crate) fn founder(&self) -> HostName {
        *self.founder.lock().expect("lock is not poisoned")
    }

    pub(crate) fn set_founder(&self, master: HostName) {
        *self.founder.lock().expect("lock is not poisoned") = master;
    }

    pub(crate) fn leader(&self) -> Result<HostName> {
        let leader = repeat("a leader", || self.xctl().reader().leader())?;
        MASTERS.into_iter().find(|master| master.to_string() == leader).context("the leader is unknown")
    }

    pub(crate) fn xctl(&self) -> Xctl {
        Xctl::new(&self.host(self.founder()).kubeconfig())
    }

    /// Runs `xctl` once, with arguments that are separated by single spaces. Some commands wait without a limit.
    pub(crate) fn try_operate(&self, arguments: &str) -> Result<String> {
        let mut command = Command::new("timeout");
        command.arg(STEP_TIMEOUT.as_secs().to_string()).arg(programs::xebec()).args(["ctl", "--kubeconfig"]);
        let output =
            command.arg(self.host(self.founder()).kubeconfig()).args(arguments.split(' ')).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "xctl {arguments}: {}: {}", output.status, error.trim());
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Runs `xctl` until it succeeds.
    pub(crate) fn operate(&self, arguments: &str) -> Result<String> {
        repeat(&format!("xctl {arguments}"), || self.try_operate(arguments))
    }

    /// What the shop's pods have written to one of the witness's files.
    pub(crate) fn read_witness(&self, file: &str) -> String {
        fs::read_to_string(self.dir.join("witness").join(file)).unwrap_or_default()
    }

    pub(crate) fn append_to_witness(&self, file: &str, line: &str) -> Result<()> {
        Ok(File::options()
            .append(true)
            .open(self.dir.join("witness").join(file))?
            .write_all(line.as_bytes())?)
    }

    pub(crate) fn find_panics(&self) -> impl Iterator<Item = String> {
        self.hosts.iter().filter_map(|(name, host)| {
            host.log().lines().find(|line| line.contains("panicked")).map(|line| format!("{name}: {line}"))
        })
    }
}

impl SharedCluster for FaultCluster {
    fn logs(&self) -> String {
        let mut text = String::new();
        for (name, host) in &self.hosts {
            let log = host.log();
            let skipped = log.lines().count().saturating_sub(LOG_LINES);
            text.extend(log.lines().skip(skipped).map(|line| format!("{name} | {line}\n")));
        }
        for arguments in ["cluster status", "get nodes,pods -A -o wide", "get events -A"] {
            text += &self.try_operate(arguments).unwrap_or_else(|error| format!("{error}\n"));
        }
        text
    }
}

/// Repeats a step until it succeeds.
pub(crate) fn repeat<T>(description: &str, step: impl FnMut() -> Result<T>) -> Result<T> {
    try_eventually(description, STEP_TIMEOUT, step).inspect(|_| narrate(&format!("done: {description}")))
}

/// Runs a command, and returns its stderr as the error.
pub(crate) fn try_run(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    ensure!(output.status.success(), "{}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Runs shell code that calls the functions of the demo's scripts.
pub(crate) fn run_demo_functions(code: &str) {
    expect_success(script_functions(code).env("XEBEC_DEMO_NODES", NODES.len().to_string()));
}
