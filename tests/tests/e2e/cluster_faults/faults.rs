//! The events that happen to a cluster: cut links, dead and frozen processes, and full disks.

use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use xebec_tests::child_process::run_command_line;

use super::cluster::{FaultCluster, repeat, run_demo_functions};
use super::containers::{ObservedWorkload, RunningContainer};
use super::host::HostName;
use super::impairment::DeclaredImpairment;
use super::overlap::EventRun;
use super::schedule::{HostRole, OneWayLink, VictimProcess};

/// Drops the packets on the bridge between the hosts, where Xebec has no rules. The test still reaches every host.
pub(crate) fn cut_links(run: &EventRun, links: &[OneWayLink]) -> Result<()> {
    static TABLES: AtomicUsize = AtomicUsize::new(0);
    let table = format!("bridge cut{}", TABLES.fetch_add(1, Ordering::Relaxed));
    run_command_line(&format!("nft add table {table}"));
    run_command_line(&format!("nft add chain {table} links {{ type filter hook forward priority 0 ; }}"));
    let mut cuts = Vec::new();
    for link in links {
        let from = run.host_of(link.from);
        let to = run.host_of(link.to);
        cuts.push(run.declare(DeclaredImpairment::CutLink { from, to }));
        run_command_line(&format!("nft add rule {table} links iifname xebv-{from} oifname xebv-{to} drop"));
    }
    run.hold();
    run_command_line(&format!("nft delete table {table}"));
    Ok(())
}

/// A master or an agent stays down. Restarting any other process is Xebec's own job.
pub(crate) fn kill(run: &EventRun, victim: VictimProcess) -> Result<()> {
    let found = FoundProcess::find(run, victim)?;
    let _killed = run.declare(match found.workload {
        Some(workload) => DeclaredImpairment::KilledPod { workload, node: found.host },
        None => DeclaredImpairment::Stopped(found.host),
    });
    found.signal(Signal::SIGKILL);
    run.hold();
    Ok(())
}

pub(crate) fn freeze(run: &EventRun, victim: VictimProcess) -> Result<()> {
    let found = FoundProcess::find(run, victim)?;
    let _frozen = run.declare(match found.workload {
        Some(workload) => DeclaredImpairment::FrozenPod { workload, node: found.host },
        None => DeclaredImpairment::Frozen(found.host),
    });
    found.signal(Signal::SIGSTOP);
    run.hold();
    found.signal(Signal::SIGCONT);
    Ok(())
}

/// The host loses its processes, its cgroups, and its network with all rules.
pub(crate) fn cut_power(run: &EventRun, host: HostName) -> Result<()> {
    let _off = run.declare(DeclaredImpairment::PoweredOff(host));
    run_demo_functions(&format!("remove_host {host}"));
    run.hold();
    run_demo_functions(&format!("make_host {host}"));
    Ok(())
}

pub(crate) fn fill_disks(run: &EventRun, roles: &[HostRole]) -> Result<()> {
    let hosts: Vec<HostName> = roles.iter().map(|role| run.host_of(*role)).collect();
    let _full: Vec<_> = hosts.iter().map(|host| run.declare(DeclaredImpairment::FullDisk(*host))).collect();
    hosts.iter().for_each(|host| run.cluster.host(*host).disk.fill(0));
    run.hold();
    hosts.iter().for_each(|host| run.cluster.host(*host).disk.free());
    Ok(())
}

/// Creates ConfigMaps until the store refuses even a small one.
pub(crate) fn fill_store(run: &EventRun) -> Result<()> {
    let manifest = run.cluster.dir.join("filler.json");
    for size_bytes in [1_000_000, 100_000, 10_000, 0] {
        let filler = xebec_json::json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"generateName": "filler-", "labels": {"filler": ""}},
            "data": {"text": "x".repeat(size_bytes)},
        });
        fs::write(&manifest, filler.to_string())?;
        repeat("a full store", || {
            ensure!(!try_growth(run.cluster, &format!("create -f {}", manifest.display()))?, "it has room");
            Ok(())
        })?;
    }
    // Small changes still pass. With them, deleting a pod makes no room for another.
    let padding = format!("annotate configmaps -l filler --overwrite padding={}", "x".repeat(3000));
    repeat("a store beyond its quota", || try_growth(run.cluster, &padding))?;
    run.hold();
    empty_store(run.cluster)
}

/// Returns whether the store has taken the write.
fn try_growth(cluster: &FaultCluster, arguments: &str) -> Result<bool> {
    match cluster.try_operate(arguments) {
        Ok(_) => Ok(true),
        Err(error) if error.to_string().contains("store is full") => Ok(false),
        Err(error) => Err(error),
    }
}

pub(crate) fn empty_store(cluster: &FaultCluster) -> Result<()> {
    cluster.operate("delete configmaps -l filler").map(drop)
}

struct FoundProcess {
    pid: Pid,
    host: HostName,
    /// `None` for a master or an agent.
    workload: Option<ObservedWorkload>,
}

impl FoundProcess {
    /// Waits for the process, because the other event may have ended it.
    fn find(run: &EventRun, victim: VictimProcess) -> Result<Self> {
        repeat("finding the victim", || Self::find_running(run, victim).context("it does not run"))
    }

    fn find_running(run: &EventRun, victim: VictimProcess) -> Option<Self> {
        match victim {
            VictimProcess::Service(role) => {
                let host = run.host_of(role);
                Some(Self { pid: run.cluster.host(host).pid()?, host, workload: None })
            }
            VictimProcess::Container(workload, role) | VictimProcess::Shim(workload, role) => {
                let candidates =
                    RunningContainer::list().into_iter().filter(|container| container.workload == workload);
                let container = candidates.max_by_key(|container| container.node == run.host_of(role))?;
                let pid =
                    if matches!(victim, VictimProcess::Shim(..)) { container.shim } else { container.pid };
                Some(Self { pid, host: container.node, workload: Some(workload) })
            }
        }
    }

    fn signal(&self, signal: Signal) {
        // Xebec or the other event may have ended it meanwhile.
        let _ = signal::kill(self.pid, signal);
    }
}
