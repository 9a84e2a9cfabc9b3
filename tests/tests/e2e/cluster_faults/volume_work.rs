//! What an operator does with the database's claim, again and again, while its backups run. A step may fail during the
//! other event, and must succeed after it.

use anyhow::{Context as _, Result, ensure};

use super::backup_target::{BackupTarget, SavedRows};
use super::cluster::{FaultCluster, repeat};
use super::containers::ObservedWorkload;
use super::host::NODES;
use super::impairment::DeclaredImpairment;
use super::judge;
use super::overlap::EventRun;

pub(crate) fn keep_pruning(run: &EventRun) -> Result<()> {
    run.hold_and_repeat(|| run.cluster.try_operate("backups prune").map(drop));
    Ok(())
}

pub(crate) fn keep_restoring(run: &EventRun, target: &BackupTarget) -> Result<()> {
    let _deleted = run.declare(DeclaredImpairment::Deleted(ObservedWorkload::Database));
    let mut backup = repeat("the newest backup", || target.read_newest())?;
    let mut restore_newest = || {
        // While the target is away, the operator remembers an ID.
        if let Ok(newest) = target.read_newest() {
            backup = newest;
        }
        restore(run.cluster, &backup)
    };
    run.hold_and_repeat(&mut restore_newest);
    repeat("a restore", restore_newest)
}

fn restore(cluster: &FaultCluster, backup: &SavedRows) -> Result<()> {
    let rows = backup.file.lines().count();
    let known_lines = cluster.read_witness("rows").lines().count();
    cluster.append_to_witness("rows", &format!("restoring {rows} 0\n"))?;
    let ordered = cluster.try_operate(&format!("volume restore -n shop data-db-0 --from {}", backup.id));
    if ordered.as_ref().is_err_and(|error| error.to_string().contains("keeps its data")) {
        cluster.append_to_witness("rows", &format!("abandoned {rows} 0\n"))?;
    }
    ordered?;
    // If the command has lied, the run fails here: a second attempt would hide that.
    let outcome = repeat("the database to find the restored rows", || {
        let witness = cluster.read_witness("rows");
        ensure!(witness.lines().skip(known_lines).any(|line| line.starts_with(&format!("found {rows} "))));
        Ok(())
    });
    outcome.expect("a restore that has succeeded has replaced the data");
    Ok(())
}

pub(crate) fn keep_moving(run: &EventRun) -> Result<()> {
    let _deleted = run.declare(DeclaredImpairment::Deleted(ObservedWorkload::Database));
    let mut nodes = NODES.into_iter().cycle();
    let mut move_on = || {
        let node = nodes.next().expect("they repeat");
        run.cluster.try_operate(&format!("volume move -n shop data-db-0 {node}")).map(drop)
    };
    run.hold_and_repeat(&mut move_on);
    // Each move replaces what a failed one has left on its node.
    repeat("a move to each node", || NODES.iter().try_for_each(|_| move_on()))?;
    repeat("the old nodes to set their copies aside", || {
        let folders = run.cluster.try_operate("volume list -n shop")?;
        ensure!(!folders.contains("Orphaned"), "{folders}");
        Ok(())
    })
}

/// Returns what is wrong with the claim and its backups, once the cluster has healed.
pub(crate) fn judge_volume(cluster: &FaultCluster, target: &BackupTarget) -> Result<Vec<String>> {
    cluster.operate("volume backup -n shop data-db-0")?;
    let listing = cluster.xctl().json(&["volume", "list", "-n", "shop"])?;
    let folders = listing["folders"].as_array().context("it lists no folders")?;
    let bound = folders.iter().filter(|folder| folder["state"] == "Bound").count();
    ensure!(bound == 1, "the claim has {bound} valid copies: {listing:#}");
    let backups = if target.will_lose_files {
        read_good_backups(cluster, target)?
    } else {
        read_all_backups(cluster, target)?
    };
    let witness = cluster.read_witness("rows");
    Ok(backups.iter().filter_map(|backup| judge::judge_backup(&witness, backup)).collect())
}

fn read_all_backups(cluster: &FaultCluster, target: &BackupTarget) -> Result<Vec<SavedRows>> {
    // A pruning would remove the backups from the time of the faults, and mend what another one has done wrong.
    cluster.operate("backups disable")?;
    target.check()?;
    let backups = target.read_all_but(&[])?;
    target.enable(cluster, true)?;
    for step in ["backups prune", "backups status", "backups disable"] {
        cluster.operate(step)?;
    }
    target.check()?;
    Ok(backups)
}

/// After a check, restic must be able to read each backup that is listed as good.
fn read_good_backups(cluster: &FaultCluster, target: &BackupTarget) -> Result<Vec<SavedRows>> {
    for step in ["backups prune", "volume backup -n shop data-db-0", "backups status", "backups disable"] {
        cluster.operate(step)?;
    }
    let listing = cluster.xctl().json(&["volume", "backups", "-n", "shop"])?;
    let listed = listing["backups"].as_array().context("it lists no backups")?;
    let damaged = listed.iter().filter(|backup| backup["damaged"] == true);
    let backups =
        target.read_all_but(&Vec::from_iter(damaged.filter_map(|it| Some(it["id"].as_str()?.to_owned()))))?;
    ensure!(!backups.is_empty(), "no good backup is left");
    Ok(backups)
}
