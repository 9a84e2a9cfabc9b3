//! `volume backup` asks the leader for a backup and waits for it. `volume backups` lists those at the target.

use anyhow::{Result, ensure};
use clap::Args;
use indicatif::HumanBytes;
use tokio::time::sleep;
use xebec_apimachinery::time::{parse, rfc3339};
use xebec_json::{Value, json};
use xebec_rpc::v1::{ClaimBackupState, ClaimName, ListBackupsRequest, VolumeBackup};

use super::parse_claim_name;
use crate::commands::backups::{POLL_INTERVAL, call, call_patiently};
use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct BackUpVolumeArgs {
    /// The claim's name
    #[arg(value_parser = parse_claim_name)]
    claim: String,
}

#[derive(Args)]
pub(crate) struct ListBackupsArgs {
    /// Only those of this claim
    #[arg(value_parser = parse_claim_name)]
    claim: Option<String>,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    #[command(flatten)]
    format: FormatArgs,
}

pub(super) async fn back_up(session: &Session, args: &BackUpVolumeArgs, out: &mut Output) -> Result<()> {
    let name = ClaimName { namespace: session.namespace.clone(), claim: args.claim.clone() };
    let title = format!("claim {}/{}", name.namespace, name.claim);
    let mut state = call(session, true, async |mut backups| backups.start(name.clone()).await).await?;
    let mut progress = out.progress();
    while state.is_backup_requested {
        if state.done_bytes > 0 {
            progress.update(out, format!("{title}: read {}", HumanBytes(state.done_bytes)))?;
        }
        sleep(POLL_INTERVAL).await;
        state = fetch_state(session, &name).await?;
    }
    progress.finish();
    ensure!(state.backup_error.is_empty(), "{title}: {}", state.backup_error);
    Ok(out.line(format!("{title} backed up as {:.8}", state.last_backup_id))?)
}

pub(super) async fn fetch_state(session: &Session, name: &ClaimName) -> Result<ClaimBackupState> {
    call(session, true, async |mut backups| backups.get_state(name.clone()).await).await
}

pub(super) async fn list(session: &Session, args: &ListBackupsArgs, out: &mut Output) -> Result<()> {
    let namespace = if args.all_namespaces { String::new() } else { session.namespace.clone() };
    let request = ListBackupsRequest { namespace, claim: args.claim.clone().unwrap_or_default() };
    let backups = call_patiently(session, async |mut backups| backups.list(request).await).await?.backups;
    match args.format.output {
        format @ Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            // Unchecked keys: the output of this command.
            print_value(&json!({"backups": backups.iter().map(to_json).collect::<Value>()}), format, out)
        }
        Some(StructuredFormat::Name) => Ok(out.lines(backups.iter().map(|backup| &backup.id))?),
        _ if backups.is_empty() => Ok(out.note("No backups found.")?),
        Some(StructuredFormat::Wide) | None => {
            let headers = ["NAMESPACE", "ID", "CLAIM", "TIME", "SIZE", "ADDED", "PAUSE", "CONSISTENT"];
            let first = usize::from(!args.all_namespaces);
            let rows = Vec::from_iter(backups.iter().map(|backup| table_row(backup)[first..].to_vec()));
            out.table(&headers[first..], &rows)?;
            for backup in backups.iter().filter(|backup| backup.is_misdated) {
                out.note(format!(
                    "Backup {:.8} is dated in the future. Its time does not make it the newest.",
                    backup.id
                ))?;
            }
            Ok(())
        }
    }
}

pub(super) fn start_time(backup: &VolumeBackup) -> String {
    parse(&backup.time).map(rfc3339).unwrap_or_default()
}

fn table_row(backup: &VolumeBackup) -> [String; 8] {
    [
        backup.namespace.clone(),
        format!("{:.8}", backup.id),
        backup.claim.clone(),
        start_time(backup),
        HumanBytes(backup.size_bytes).to_string(),
        HumanBytes(backup.added_bytes).to_string(),
        format!("{}ms", backup.pause_millis),
        if backup.is_damaged {
            "no: it is damaged, and cannot be restored".to_owned()
        } else if backup.inconsistency.is_empty() {
            "yes".to_owned()
        } else {
            format!("no: {}", backup.inconsistency)
        },
    ]
}

fn to_json(backup: &VolumeBackup) -> Value {
    // Unchecked keys: the output of this command.
    json!({
        "id": backup.id, "namespace": backup.namespace, "claim": backup.claim, "time": backup.time,
        "sizeBytes": backup.size_bytes, "addedBytes": backup.added_bytes, "pauseMillis": backup.pause_millis,
        "inconsistency": backup.inconsistency, "storageClass": backup.storage_class,
        "capacityBytes": backup.capacity_bytes, "block": backup.is_block, "damaged": backup.is_damaged,
        "claimUid": backup.claim_uid, "originUid": backup.origin_uid, "clusterId": backup.cluster_id,
    })
}
