//! The events that an operator causes. Each takes the steps of the manual, and repeats one that fails.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::Signal;

use super::cluster::{FaultCluster, repeat, try_run};
use super::containers::{ObservedWorkload, RunningContainer};
use super::health;
use super::host::{HostName, MASTERS, NODES};
use super::impairment::{ActiveImpairment, DeclaredImpairment};
use super::overlap::EventRun;
use super::schedule::{ClusterEvent, HostRole};

/// How long old masters run beside their successor. It exceeds the eviction timeout.
const OLD_MASTERS_ROUNDS: usize = 20;

/// Replaces the program of one host after the other, without regard to the other event.
pub(crate) fn upgrade(run: &EventRun) -> Result<()> {
    for name in HostName::all() {
        let host = run.cluster.host(name);
        host.install(&run.cluster.program())?;
        host.stop(Signal::SIGTERM);
        run.pair.observer.wait_for_rounds(2);
    }
    run.hold();
    Ok(())
}

pub(crate) fn rotate_keys(run: &EventRun) -> Result<()> {
    repeat("xebec rotate-keys", || {
        try_run(run.cluster.host(run.cluster.founder()).command("rotate-keys").arg("--overlap=10s"))
    })?;
    run.hold();
    Ok(())
}

pub(crate) fn break_and_undo(run: &EventRun) -> Result<()> {
    let _deleted = run.declare(DeclaredImpairment::Deleted(ObservedWorkload::Database));
    run.cluster.operate("delete -n shop statefulset/db cronjob/report --ignore-not-found")?;
    run.cluster.operate("set image -n shop deployment/web main=xebec.local/missing:1")?;
    run.hold();
    undo(run)
}

pub(crate) fn undo(run: &EventRun) -> Result<()> {
    run.cluster.operate(&format!("undo -n shop --yes --to {}", run.pair.revision.trim())).map(drop)
}

pub(crate) fn back_up_and_restore(run: &EventRun, deletes_claim: bool) -> Result<()> {
    let cluster = run.cluster;
    let passphrase = cluster.dir.join("passphrase");
    fs::write(&passphrase, "a passphrase for the shop")?;
    let backup = format!("{}/shop.backup --passphrase-file {}", cluster.dir.display(), passphrase.display());
    let known_containers = RunningContainer::list().iter().map(|container| container.pid).collect();
    cluster.operate(&format!("cluster backup {backup}"))?;
    let deleted_claim = deletes_claim.then(|| DeletedClaim::delete(run)).transpose()?;
    run.hold();

    let _replacing = run.pair.replacing_masters.lock().expect("lock is not poisoned");
    let _rolled_back = run.declare(DeclaredImpairment::RolledBack { known_containers });
    let founder = MASTERS[0];
    let stopped_founder = stop_masters(run, [founder], Signal::SIGTERM);
    let stopped_others = stop_masters(run, founder.other_masters(), Signal::SIGTERM);
    let data_dir = cluster.host(founder).data_dir();
    fs::remove_dir_all(&data_dir)?;
    cluster.operate(&format!("cluster restore {backup} --data-dir {}", data_dir.display()))?;
    cluster.set_founder(founder);
    drop(stopped_founder);
    readmit_nodes(run)?;
    replace_masters(cluster, stopped_others)?;
    deleted_claim.map_or(Ok(()), |claim| claim.put_data_back(run))
}

pub(crate) fn lose_majority_and_recover(
    run: &EventRun,
    survivor: HostName,
    old_masters_return: bool,
) -> Result<()> {
    let cluster = run.cluster;
    let _replacing = run.pair.replacing_masters.lock().expect("lock is not poisoned");
    let mut lost = stop_masters(run, survivor.other_masters(), Signal::SIGKILL);
    run.hold();

    // The other event may have kept the last writes from the survivor.
    let known_containers = run.pair.containers.iter().map(|container| container.pid).collect();
    let _rolled_back = run.declare(DeclaredImpairment::RolledBack { known_containers });
    let stopped = stop_masters(run, [survivor], Signal::SIGTERM);
    repeat("xebec recover", || try_run(&mut cluster.host(survivor).command("recover")))?;
    cluster.set_founder(survivor);
    drop(stopped);
    readmit_nodes(run)?;
    if old_masters_return {
        wait_until_nodes_follow(cluster)?;
        drop(lost);
        run.pair.observer.wait_for_rounds(5);
        restart_agents(cluster);
        run.pair.observer.wait_for_rounds(OLD_MASTERS_ROUNDS);
        lost = stop_masters(run, survivor.other_masters(), Signal::SIGKILL);
    }
    replace_masters(cluster, lost)
}

/// The masters start again when the result is dropped.
fn stop_masters(
    run: &EventRun,
    masters: impl IntoIterator<Item = HostName>,
    signal: Signal,
) -> Vec<ActiveImpairment> {
    let stop = |master| {
        let stopped = run.declare(DeclaredImpairment::Stopped(master));
        run.cluster.host(master).stop(signal);
        stopped
    };
    masters.into_iter().map(stop).collect()
}

/// Lets the `stopped` masters join the founder with empty folders.
fn replace_masters(cluster: &FaultCluster, stopped: Vec<ActiveImpairment>) -> Result<()> {
    for master in cluster.founder().other_masters() {
        fs::remove_dir_all(cluster.host(master).data_dir())?;
    }
    cluster.hand_out_master_tokens()?;
    drop(stopped);
    repeat("three masters", || health::check_masters(cluster))
}

/// Nodes need a token if the cluster has gone back to before a rotation.
fn readmit_nodes(run: &EventRun) -> Result<()> {
    if run.pair.schedule.has(&ClusterEvent::Rotation) {
        run.cluster.hand_out_node_tokens()?;
        restart_agents(run.cluster);
    }
    Ok(())
}

fn restart_agents(cluster: &FaultCluster) {
    NODES.into_iter().for_each(|node| cluster.host(node).stop(Signal::SIGTERM));
}

/// A request for a log needs the node's session. Its condition `Ready` may be from before the recovery.
fn wait_until_nodes_follow(cluster: &FaultCluster) -> Result<()> {
    for node in NODES {
        repeat(&format!("a session of {node}"), || {
            let dns = RunningContainer::list()
                .into_iter()
                .find(|it| it.workload == ObservedWorkload::Dns && it.node == node);
            cluster.try_operate(&format!("logs -n kube-system {}", dns.context("it runs no DNS")?.pod_name))
        })?;
    }
    Ok(())
}

/// The database's claim, deleted after its user has saved the rows.
struct DeletedClaim {
    folder: PathBuf,
    rows: Vec<u8>,
    _deleted: ActiveImpairment,
}

impl DeletedClaim {
    fn delete(run: &EventRun) -> Result<Self> {
        let cluster = run.cluster;
        let deleted = run.declare(DeclaredImpairment::Deleted(ObservedWorkload::Database));
        let volume = cluster.operate("get -n shop pvc/data-db-0 -o jsonpath={.spec.volumeName}")?;
        let node = cluster.host(run.host_of(HostRole::DatabaseNode));
        let folder = node.data_dir().join("local-path").join(volume.trim());
        cluster.operate("delete -n shop statefulset/db --ignore-not-found")?;
        cluster.operate("delete -n shop pod/db-0 --ignore-not-found")?;
        let rows = fs::read(folder.join("rows"))?;
        cluster.operate("delete -n shop pvc/data-db-0 --ignore-not-found")?;
        repeat("the removal of the volume", || {
            ensure!(!folder.exists(), "its folder is still there");
            Ok(())
        })?;
        // As if its time were over. Otherwise it would return with the backup.
        let kept = folder.with_file_name(".kept").join(volume.trim());
        repeat("the removal of the kept folder", || {
            if kept.exists() {
                fs::remove_dir_all(&kept)?;
            }
            Ok(())
        })?;
        Ok(Self { folder, rows, _deleted: deleted })
    }

    /// Waits until the cluster names the missing folder, and restores it.
    fn put_data_back(self, run: &EventRun) -> Result<()> {
        repeat("the reason why the database waits", || {
            let output = run.cluster.xctl().output(&["why", "-n", "shop", "pod/db-0"])?;
            let reason = String::from_utf8(output.stdout)?;
            ensure!(self.folder.exists() || reason.contains(&*self.folder.to_string_lossy()), "{reason}");
            Ok(())
        })?;
        run.pair.observer.wait_for_rounds(3);
        ensure!(!self.folder.exists(), "the restored claim has got a new folder");
        let unpacked = self.folder.with_extension("unpacked");
        repeat("restoring the volume", || {
            fs::create_dir_all(&unpacked)?;
            fs::write(unpacked.join("rows"), &self.rows)?;
            Ok(fs::rename(&unpacked, &self.folder)?)
        })
    }
}
