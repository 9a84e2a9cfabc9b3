//! `volume`: lists the folders of built-in volumes, and purges those without a volume. Its children move and back up
//! their data.

mod accept_loss;
mod archive;
mod backup;
mod compare;
pub(crate) mod move_to_node;
mod replicate;
mod restore;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use xebec_apimachinery::object::Object;
use xebec_client::call_error;
use xebec_json::{Value, json};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_rpc::v1::volume_folder::State;
use xebec_rpc::v1::volumes_client::VolumesClient;
use xebec_rpc::v1::{ListVolumesRequest, PurgeVolumeRequest, VolumeCopy, VolumeFolder};
use xebec_volume_records::replication::{CopyState, ReplicatedVolume};

use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum VolumeCommand {
    /// List the folders of claims, also of deleted ones
    #[command(visible_alias = "ls")]
    List(ListVolumesArgs),
    /// Remove a kept or orphaned folder for good
    Purge(PurgeVolumeArgs),
    /// Move the data of a claim to another node, with a short stop of its pods
    Move(move_to_node::MoveVolumeArgs),
    /// Write the files of a claim as a tar archive
    Export(archive::ExportVolumeArgs),
    /// Fill an empty claim from a tar archive
    Import(archive::ImportVolumeArgs),
    /// Back up a claim now, with the other claims of its pods
    Backup(backup::BackUpVolumeArgs),
    /// List the backups of claims, also of deleted ones
    Backups(backup::ListBackupsArgs),
    /// Give a claim the data of a backup; a claim that does not exist is created
    Restore(restore::RestoreVolumeArgs),
    /// Give a claim a second copy on another node, with a short stop of its pods
    Replicate(replicate::ReplicateVolumeArgs),
    /// Compare the two copies of a replicated claim now, and fail if they differ
    Compare(compare::CompareCopiesArgs),
    /// Go on with a stale copy of a replicated claim, and give up the writes that only the other one has
    AcceptLoss(accept_loss::AcceptLossArgs),
}

#[derive(Args)]
pub(crate) struct ListVolumesArgs {
    /// Include all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    #[command(flatten)]
    format: FormatArgs,
}

#[derive(Args)]
pub(crate) struct PurgeVolumeArgs {
    /// The volume's name, as `volume list` shows it
    volume: String,
    /// The folder's node, if several have one of this name
    #[arg(long)]
    node: Option<String>,
}

pub(crate) async fn run(session: &Session, command: &VolumeCommand, out: &mut Output) -> Result<()> {
    match command {
        VolumeCommand::List(args) => list(session, args, out).await,
        VolumeCommand::Purge(args) => purge(session, args, out).await,
        VolumeCommand::Move(args) => Box::pin(move_to_node::run(session, args, out)).await,
        VolumeCommand::Export(args) => Box::pin(archive::export(session, args, out)).await,
        VolumeCommand::Backup(args) => Box::pin(backup::back_up(session, args, out)).await,
        VolumeCommand::Backups(args) => Box::pin(backup::list(session, args, out)).await,
        VolumeCommand::Restore(args) => Box::pin(restore::run(session, args, out)).await,
        VolumeCommand::Replicate(args) => Box::pin(replicate::run(session, args, out)).await,
        VolumeCommand::Compare(args) => Box::pin(compare::run(session, args, out)).await,
        VolumeCommand::AcceptLoss(args) => Box::pin(accept_loss::run(session, args, out)).await,
        VolumeCommand::Import(args) => Box::pin(archive::import(session, args, out)).await,
    }
}

/// Takes `data` and `pvc/data`.
fn parse_claim_name(text: &str) -> Result<String> {
    let name = match text.split_once('/') {
        Some(("pvc" | "persistentvolumeclaim" | "persistentvolumeclaims", name)) => name,
        _ => text,
    };
    ensure!(
        xebec_apimachinery::name::dns_subdomain(name).is_ok(),
        "give the name of a claim, as `xctl get pvc` shows it"
    );
    Ok(name.to_owned())
}

/// The PersistentVolume of a claim, and its record.
async fn fetch_replicated_volume(session: &Session, name: &str) -> Result<(Object, ReplicatedVolume)> {
    let claim = session.client.get(CLAIMS, &session.namespace, name).await?;
    let not_replicated = || format!("claim {name:?} has no replicated volume");
    let volume = spec::VOLUME_NAME.non_empty(&claim).with_context(not_replicated)?;
    let volume = session.client.get(VOLUMES, "", volume).await?;
    ensure!(claim_ref::UID.get(&volume) == claim.uid(), not_replicated());
    let stored = ReplicatedVolume::from_volume(&volume).with_context(not_replicated)?;
    Ok((volume, stored))
}

async fn fetch_folders(session: &Session, namespace: &str, out: &mut Output) -> Result<Vec<VolumeFolder>> {
    let answer = session.client.call_service(true, |channel| async move {
        let mut volumes = VolumesClient::new(channel).max_decoding_message_size(usize::MAX);
        volumes.list(ListVolumesRequest { namespace: namespace.to_owned() }).await
    });
    let answer = answer.await?.into_inner();
    for error in answer.errors {
        out.note(format!("Warning: {error}"))?;
    }
    Ok(answer.folders)
}

async fn list(session: &Session, args: &ListVolumesArgs, out: &mut Output) -> Result<()> {
    let namespace = if args.all_namespaces { "" } else { &session.namespace };
    let folders = fetch_folders(session, namespace, out).await?;
    match args.format.output {
        format @ Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            // Unchecked keys: the output of this command.
            print_value(&json!({"folders": folders.iter().map(to_json).collect::<Value>()}), format, out)
        }
        Some(StructuredFormat::Name) => Ok(out.lines(folders.iter().map(|folder| &folder.volume))?),
        _ if folders.is_empty() && args.all_namespaces => Ok(out.note("No folders of claims found.")?),
        _ if folders.is_empty() => {
            Ok(out.note(format!("No folders of claims found in {namespace} namespace."))?)
        }
        format => {
            let headers = ["NAMESPACE", "CLAIM", "STATE", "USED", "SIZE", "BACKUP", "NODE", "VOLUME", "PATH"];
            let first = if args.all_namespaces { 0 } else { 1 };
            let end = if format.is_some() { headers.len() } else { headers.len() - 1 };
            let rows = Vec::from_iter(folders.iter().map(|folder| table_row(folder)[first..end].to_vec()));
            Ok(out.table(&headers[first..end], &rows)?)
        }
    }
}

async fn purge(session: &Session, args: &PurgeVolumeArgs, out: &mut Output) -> Result<()> {
    let volume = &args.volume;
    let mut folders = fetch_folders(session, "", out).await?;
    folders.retain(|it| it.volume == *volume && args.node.as_ref().is_none_or(|node| it.node == *node));
    ensure!(
        !folders.is_empty(),
        "no folder of the volume {volume:?} found: `xctl volume list -A` has the names"
    );
    folders.retain(|folder| matches!(folder.state(), State::Kept | State::Orphaned));
    let Some(folder) = folders.pop() else {
        bail!(
            "the PersistentVolume {volume} still exists: delete its claim first, and then it, if it is retained"
        );
    };
    ensure!(
        folders.iter().all(|it| it.node == folder.node),
        "several nodes have such a folder: name one with --node"
    );
    let request = PurgeVolumeRequest { node: folder.node.clone(), path: folder.path };
    // Millions of files take minutes.
    let channel = session.client.patient(None).channel().await?;
    VolumesClient::new(channel).purge(request).await.map_err(|status| call_error(&status))?;
    Ok(out.line(format!("{volume} purged from node {}", folder.node))?)
}

fn table_row(folder: &VolumeFolder) -> [String; 9] {
    let size = |bytes: Option<u64>| bytes.map(|bytes| HumanBytes(bytes).to_string()).unwrap_or_default();
    let state = match folder.state() {
        State::Kept if !folder.moved_to.is_empty() => {
            format!("Moved to {}, kept until {}", folder.moved_to, folder.kept_until)
        }
        State::Kept if folder.is_replaced => format!("Replaced, kept until {}", folder.kept_until),
        State::Kept => format!("Kept until {}", folder.kept_until),
        state => match folder.copy {
            Some(copy) => format!("{state:?}, {}", describe_copy(copy)),
            None => format!("{state:?}"),
        },
    };
    let cells = [
        folder.namespace.clone(),
        folder.claim.clone(),
        state,
        size(folder.used_bytes),
        size(capacity_bytes(folder)),
        folder.last_backup.clone(),
        folder.node.clone(),
        folder.volume.clone(),
        folder.path.clone(),
    ];
    cells.map(|cell| if cell.is_empty() { "-".to_owned() } else { cell })
}

fn describe_copy(copy: VolumeCopy) -> String {
    let state = match copy.resync_percent.and_then(|percent| percent.try_into().ok()) {
        _ if copy.is_current => CopyState::Current,
        Some(percent) => CopyState::Resyncing(percent),
        None => CopyState::Stale,
    };
    format!("{}, {state}", if copy.is_primary { "primary" } else { "secondary" })
}

fn capacity_bytes(folder: &VolumeFolder) -> Option<u64> {
    (folder.capacity_bytes > 0).then_some(folder.capacity_bytes)
}

fn to_json(folder: &VolumeFolder) -> Value {
    // Unchecked keys: the output of this command.
    json!({
        "namespace": folder.namespace, "claim": folder.claim, "claimUid": folder.claim_uid,
        "state": format!("{:?}", folder.state()), "keptUntil": folder.kept_until, "movedTo": folder.moved_to,
        "usedBytes": folder.used_bytes, "capacityBytes": capacity_bytes(folder),
        "lastBackup": folder.last_backup, "replaced": folder.is_replaced,
        "copy": folder.copy.map(copy_to_json),
        "node": folder.node, "volume": folder.volume, "path": folder.path,
    })
}

fn copy_to_json(copy: VolumeCopy) -> Value {
    // Unchecked keys: the output of this command.
    json!({"primary": copy.is_primary, "current": copy.is_current, "resyncPercent": copy.resync_percent})
}
