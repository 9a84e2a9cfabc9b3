//! `volume restore`: replaces the data of a claim, or creates a claim for a backup. The leader goes on without it.

use anyhow::{Result, bail, ensure};
use clap::Args;
use indicatif::HumanBytes;
use tokio::time::sleep;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_client::{ListParams, Reason};
use xebec_json::json;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_model::storage::uses_claim;
use xebec_model::{namespace, pod};
use xebec_rpc::v1::{ChosenBackup, ClaimBackupState, ClaimName, RestoreVolumeRequest, VolumeBackup};
use xebec_volume_records::volume_restore::{SOURCE_GROUP, SOURCE_KIND};

use super::archive::{find_only_node, provide_volume};
use super::backup::{fetch_state, start_time};
use super::parse_claim_name;
use crate::commands::backups::{POLL_INTERVAL, call, call_patiently};
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct RestoreVolumeArgs {
    /// The claim's name. The other claims of its pods go back to the same instant. The pods are restarted, and the present data is kept like that of a deleted claim
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// The ID of a backup, or the name of a claim for its newest one (default: this claim's newest)
    #[arg(long, value_name = "BACKUP")]
    from: Option<String>,
    /// The node for a new claim, or for one whose node is lost
    #[arg(long)]
    node: Option<String>,
    /// Also stop pods without a controller, and take a newest backup that is not that of one instant
    #[arg(long)]
    force: bool,
    /// Leave the claims that were backed up with it as they are
    #[arg(long)]
    alone: bool,
    /// End a restore that is under way; the claim keeps its data
    #[arg(long, conflicts_with_all = ["from", "node", "force", "alone"])]
    cancel: bool,
}

pub(super) async fn run(session: &Session, args: &RestoreVolumeArgs, out: &mut Output) -> Result<()> {
    let name = ClaimName { namespace: session.namespace.clone(), claim: args.claim.clone() };
    let title = format!("claim {}/{}", name.namespace, name.claim);
    if args.cancel {
        call(session, false, async |mut backups| backups.cancel_restore(name.clone()).await).await?;
        return Ok(out.line(format!("{title} keeps its data"))?);
    }
    let ChosenBackup { backup, passed_over, companions } = choose_backup(session, args).await?;
    let backup = backup.unwrap_or_default();
    if let Some(damaged) = passed_over {
        out.note(format!("The newer backup {:.8} of {} is damaged.", damaged.id, start_time(&damaged)))?;
    }
    match session.client.get(CLAIMS, &name.namespace, &name.claim).await {
        Ok(_) => order_in_place(session, args, &backup, &companions).await?,
        Err(error) if error.reason == Reason::NotFound => {
            session.client.create(CLAIMS, &new_claim(&name, &backup)).await?;
            if args.node.is_none() && find_only_node(session).await.is_err() {
                let source = describe_source(&backup);
                return Ok(
                    out.line(format!("{title} created; it gets {source} on the node of its first pod"))?
                );
            }
            provide_volume(session, &name.claim, args.node.as_deref()).await?;
        }
        Err(error) => return Err(error.into()),
    }
    wait_for_restore(session, &name.claim, &backup, out).await?;
    for companion in &companions {
        wait_for_restore(session, &companion.claim, companion, out).await?;
    }
    Ok(())
}

async fn wait_for_restore(
    session: &Session,
    claim: &str,
    backup: &VolumeBackup,
    out: &mut Output,
) -> Result<()> {
    let name = ClaimName { namespace: session.namespace.clone(), claim: claim.to_owned() };
    let title = format!("claim {}/{claim}", name.namespace);
    let source = describe_source(backup);
    let mut progress = out.progress();
    loop {
        let state = fetch_state(session, &name).await?;
        match state.restore_phase.as_str() {
            "" => break,
            _ if state.restore_source != backup.id => {
                bail!("{title} does not get {source}: another restore has been ordered since")
            }
            "Failed" => bail!("{title} keeps its data: {}", state.restore_error),
            _ => progress.update(out, format!("{title}: {}", describe(&state)))?,
        }
        sleep(POLL_INTERVAL).await;
    }
    progress.finish();
    Ok(out.line(format!("{title} restored from {source}"))?)
}

fn describe_source(backup: &VolumeBackup) -> String {
    format!("backup {:.8} of {}", backup.id, start_time(backup))
}

fn new_request(session: &Session, args: &RestoreVolumeArgs, backup: &str) -> RestoreVolumeRequest {
    RestoreVolumeRequest {
        namespace: session.namespace.clone(),
        claim: args.claim.clone(),
        backup: backup.to_owned(),
        node: args.node.clone().unwrap_or_default(),
        is_alone: args.alone,
    }
}

/// Only a damaged backup is passed over. Between an older and an inconsistent one, the user chooses.
async fn choose_backup(session: &Session, args: &RestoreVolumeArgs) -> Result<ChosenBackup> {
    let ask = async |name: &str| {
        let request = new_request(session, args, name);
        call_patiently(session, async |mut backups| backups.choose(request).await).await
    };
    let wanted = args.from.as_ref().unwrap_or(&args.claim);
    let chosen = ask(wanted).await?;
    let whole = chosen.passed_over.as_ref().filter(|newer| !newer.is_damaged);
    let Some(newest) = whole.or(chosen.backup.as_ref()).filter(|newest| newest.claim == *wanted) else {
        return Ok(chosen);
    };
    // A user who may not read the namespace sees no backups of an earlier one either.
    let namespace = session.client.get(namespace::KIND, "", &session.namespace).await.ok();
    ensure!(
        namespace.is_none_or(|namespace| namespace.uid() == newest.namespace_uid),
        "the newest backup of {wanted:?} is from an earlier namespace of this name: if it is the right one, \
         use --from {:.8}",
        newest.id
    );
    ensure!(
        newest.inconsistency.is_empty() || newest.accepts_inconsistency || args.force,
        "the newest backup of {wanted:?} is not that of one instant ({}): name a backup with --from, or use --force",
        newest.inconsistency
    );
    if whole.is_some() { ask(&newest.id).await } else { Ok(chosen) }
}

async fn order_in_place(
    session: &Session,
    args: &RestoreVolumeArgs,
    backup: &VolumeBackup,
    companions: &[VolumeBackup],
) -> Result<()> {
    if !args.force {
        let pods = session.client.list(pod::KIND, &session.namespace, &ListParams::default()).await?.items;
        let is_stopped = |pod: &Object| {
            uses_claim(pod, &args.claim) || companions.iter().any(|it| uses_claim(pod, &it.claim))
        };
        if let Some(pod) = pods.iter().find(|pod| is_stopped(pod) && pod.controller_uid().is_none()) {
            bail!(
                "pod {} has no controller, so nothing would start it again (use --force to override)",
                pod.name()
            );
        }
    }
    let request = new_request(session, args, &backup.id);
    call_patiently(session, async |mut backups| backups.restore(request).await).await.map(drop)
}

fn new_claim(name: &ClaimName, backup: &VolumeBackup) -> Object {
    let size = Quantity::from_bytes(backup.capacity_bytes.try_into().unwrap_or(i64::MAX));
    Object::from_typed(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": name.namespace, "name": name.claim},
        "spec": {
            "storageClassName": backup.storage_class, "accessModes": ["ReadWriteOnce"],
            "volumeMode": if backup.is_block { "Block" } else { "Filesystem" },
            "resources": {"requests": {"storage": size.to_string()}},
            "dataSourceRef": {"apiGroup": SOURCE_GROUP, "kind": SOURCE_KIND, "name": backup.id},
        },
    }))
}

fn describe(state: &ClaimBackupState) -> String {
    match state.restore_phase.as_str() {
        "Stopping" => "stopping its pods".to_owned(),
        "Replacing" if state.restore_error.is_empty() => "putting the copy in place".to_owned(),
        _ if !state.restore_error.is_empty() => format!("trying again after: {}", state.restore_error),
        _ if state.total_bytes > 0 => {
            format!("copied {} of {}", HumanBytes(state.done_bytes), HumanBytes(state.total_bytes))
        }
        _ => "copying".to_owned(),
    }
}
