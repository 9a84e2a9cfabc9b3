//! `cluster status` shows the leader and the state of every master. The other commands of `cluster` are its children.

pub(crate) mod backup;
mod finish_upgrade;
pub(super) mod passphrase;
mod removal;
pub(super) mod restore;
mod upgrade;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Subcommand};
use xebec_ctl_core::diagnosis::{self, ClusterDiagnosis, fetch_status};
use xebec_json::{Value, json};
use xebec_rpc::v1::ClusterStatusResponse;

use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::output::printable::printable;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the health of each master. Exits with 1 if the cluster cannot write, and 2 if it has no master to spare
    Status(FormatArgs),
    /// Save all objects and the cluster's keys to an encrypted file
    Backup(backup::BackupCommand),
    /// Prepare this host's stopped master to found a cluster from a backup
    Restore(restore::RestoreArgs),
    /// Remove a master permanently, even if it is unreachable
    RemoveMaster(RemoveMasterArgs),
    /// Install a package on all masters and nodes, one host at a time
    Upgrade(upgrade::UpgradeArgs),
    /// Give up the way back to the previous release. Happens by itself a week after the last host was upgraded
    FinishUpgrade,
}

#[derive(Args)]
pub(crate) struct RemoveMasterArgs {
    /// The master's name, as shown by `cluster status`
    pub(crate) name: String,
}

/// Runs a `cluster` subcommand.
pub(crate) async fn run(session: &Session, command: &ClusterCommand, out: &mut Output) -> Result<ExitCode> {
    match command {
        ClusterCommand::Status(args) => return status(session, args, out).await,
        ClusterCommand::Backup(args) => Box::pin(backup::run(session, args, out)).await?,
        ClusterCommand::Restore(args) => restore::run(args, out).await?,
        ClusterCommand::RemoveMaster(args) => removal::run(session, &args.name, out).await?,
        ClusterCommand::Upgrade(args) => Box::pin(upgrade::run(session, args, out)).await?,
        ClusterCommand::FinishUpgrade => finish_upgrade::run(session, out).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Output for programs ends with 0: they ask for the leader also while a master is down.
async fn status(session: &Session, args: &FormatArgs, out: &mut Output) -> Result<ExitCode> {
    let status = fetch_status(session).await?;
    match args.output {
        Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            print_value(&to_json(&status), args.output, out)?
        }
        Some(StructuredFormat::Name) => out.line(&status.leader)?,
        Some(StructuredFormat::Wide) | None => {
            print_status(&status, out)?;
            let ClusterDiagnosis { condition, explanation } = diagnosis::diagnose(&status);
            if !explanation.is_healthy() {
                out.note(format!("\n{}", printable(&explanation.paragraph())))?;
            }
            return Ok(condition.exit_code().into());
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn to_json(status: &ClusterStatusResponse) -> Value {
    let masters = status.masters.iter().map(|master| {
        // Unchecked keys: the output of this command.
        json!({
            "name": master.name, "raftId": master.raft_id.to_string(),
            "clientAddress": master.client_address, "peerAddress": master.peer_address,
            "voter": master.voter, "reachable": master.reachable, "matchedIndex": master.matched_index,
            "version": master.version, "appliedIndex": master.applied_index, "lag": master.lag,
            "folderBytes": master.folder_bytes, "problem": diagnosis::problem(master),
        })
    });
    let unfinished_upgrade = finish_upgrade::find_unfinished(status).map(|upgrade| {
        let finishes_at = Some(upgrade.finishes_at).filter(|time| !time.is_empty());
        // Unchecked keys: the output of this command.
        json!({
            "awaitedMasters": upgrade.awaited_masters, "awaitedNodes": upgrade.awaited_nodes, "finishesAt": finishes_at,
        })
    });
    // Unchecked keys: the output of this command.
    json!({
        "clusterId": status.cluster_id, "leader": status.leader, "term": status.term,
        "answeredBy": status.answered_by, "revision": status.revision, "version": status.version,
        "backupProblems": status.backup_problems, "unprotectedClaims": status.unprotected_claims,
        "unfinishedUpgrade": unfinished_upgrade,
        "masters": masters.collect::<Vec<_>>(), "exitCode": diagnosis::diagnose(status).condition.exit_code(),
    })
}

fn print_status(status: &ClusterStatusResponse, out: &mut Output) -> Result<()> {
    let leader = if status.leader.is_empty() {
        "none: a majority of the masters is unreachable"
    } else {
        &status.leader
    };
    out.line(format!("cluster   {}", status.cluster_id))?;
    out.line(format!("version   {}", status.version))?;
    out.line(format!("leader    {leader} (term {})", status.term))?;
    out.line(format!("revision  {}", status.revision))?;
    if status.unprotected_claims > 0 {
        out.line(format!("claims    {} unprotected: see `xctl backups status`", status.unprotected_claims))?;
    }
    if let Some(upgrade) = finish_upgrade::find_unfinished(status) {
        out.line(format!("upgrade   unfinished: {}", finish_upgrade::outlook(&upgrade)))?;
    }
    out.line("")?;
    let rows: Vec<Vec<String>> = status
        .masters
        .iter()
        .map(|master| {
            let role = match (master.name == status.leader, master.voter) {
                (true, _) => "leader",
                (false, true) => "voter",
                (false, false) => "learner",
            };
            let reachable = if master.reachable { "yes" } else { "no" };
            let matched =
                if master.matched_index == 0 { "-".to_owned() } else { master.matched_index.to_string() };
            let known =
                [&master.name, role, reachable, &master.client_address, &master.peer_address, &matched]
                    .map(str::to_owned);
            let reported = [
                master.version.clone(),
                master.applied_index.to_string(),
                master.lag.to_string(),
                format!("{}Mi", master.folder_bytes >> 20),
            ];
            let reported = reported.map(|cell| if master.version.is_empty() { "-".to_owned() } else { cell });
            known
                .into_iter()
                .chain(reported)
                .chain([diagnosis::problem(master).unwrap_or("ok").to_owned()])
                .collect()
        })
        .collect();
    out.table(
        &[
            "NAME",
            "ROLE",
            "REACHABLE",
            "CLIENTS",
            "PEERS",
            "MATCHED",
            "VERSION",
            "APPLIED",
            "LAG",
            "FOLDER",
            "HEALTH",
        ],
        &rows,
    )?;
    Ok(())
}
