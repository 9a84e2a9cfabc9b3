//! Stores the settings of backups, once the target has been tried.

use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use jiff::Timestamp;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_cluster_backup::s3::VARIABLES;
use xebec_kinds::batch::CronSchedule;
use xebec_node_rpc::v1::OpenTask;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_rpc::v1::EnableBackupsRequest;
use xebec_state::{Transaction, TransactionReply};
use xebec_volume_backup::StorageAccess;

use super::refusal;
use crate::backups::retention::BackupRetention;
use crate::backups::settings::{BackupKeys, BackupSettings};
use crate::backups::target::BackupTarget;
use crate::json_record::put_json;
use crate::master::MasterContext;
use crate::services::cluster::api_error;

const DEFAULT_SCHEDULE: &str = "0 3 * * *";
const MAX_TEXT_BYTES: usize = 4096;

pub(super) async fn enable(
    master: &MasterContext,
    mut request: EnableBackupsRequest,
) -> Result<(), ApiError> {
    if request.schedule.is_empty() {
        DEFAULT_SCHEDULE.clone_into(&mut request.schedule);
    }
    if !request.target.ends_with('/') {
        request.target.push('/');
    }
    let retention = request.retention.map_or_else(BackupRetention::default, |it| BackupRetention {
        last: it.last,
        daily: it.daily,
        weekly: it.weekly,
        monthly: it.monthly,
    });
    check_request(&request, retention, master.now()).map_err(refusal)?;
    let EnableBackupsRequest { target, passphrase, variables, schedule, .. } = request;
    let mut keys =
        BackupKeys { passphrase, master_key: String::new(), variables: variables.into_iter().collect() };
    let task = Task::Open(OpenTask { passphrase: keys.passphrase.clone() });
    let opened = BackupTarget::new(&target, keys.clone(), String::new()).map_err(refusal)?;
    let key = opened.run_here(task, StorageAccess::Open).await.map_err(refusal)?.key.unwrap_or_default();
    keys.master_key = key.master_key;

    master.node.barrier().await.map_err(api_error)?;
    let earlier = BackupSettings::load(&master.node.state());
    let goes_on = earlier.filter(|it| it.repository_id == key.repository_id && it.is_enabled);
    let settings = BackupSettings {
        target,
        is_enabled: true,
        schedule,
        retention,
        repository_id: key.repository_id,
        since: goes_on.map_or(master.now(), |earlier| earlier.since),
        sealed_keys: keys.seal(&master.sealing_key).map_err(refusal)?,
    };
    store(master, &settings).await
}

pub(super) async fn disable(master: &MasterContext) -> Result<(), ApiError> {
    master.node.barrier().await.map_err(api_error)?;
    match BackupSettings::load(&master.node.state()) {
        Some(settings) => store(master, &BackupSettings { is_enabled: false, ..settings }).await,
        None => Ok(()),
    }
}

fn check_request(
    request: &EnableBackupsRequest,
    retention: BackupRetention,
    now: Timestamp,
) -> anyhow::Result<()> {
    let EnableBackupsRequest { target, passphrase, variables, schedule, .. } = request;
    ensure!(
        target != "/" && (target.starts_with("s3://") || Path::new(target).is_absolute()),
        "target: give s3://BUCKET/FOLDER/, or the absolute path of a folder on the masters"
    );
    ensure!(!passphrase.is_empty(), "passphrase: a backup has the cluster's keys and needs one");
    ensure!(
        passphrase.trim() == passphrase,
        "passphrase: restic would drop the spaces around it: remove them"
    );
    if let Some(unknown) = variables.keys().find(|name| !VARIABLES.contains(&name.as_str())) {
        return Err(anyhow!("variables: {unknown:?} is none of {}", VARIABLES.join(", ")));
    }
    let mut texts = [target, passphrase, schedule].into_iter().chain(variables.values());
    ensure!(texts.all(|text| text.len() <= MAX_TEXT_BYTES), "a setting has more than {MAX_TEXT_BYTES} bytes");
    let schedule = CronSchedule::parse(schedule).map_err(|error| anyhow!("schedule: {error}"))?;
    schedule.next_run(now, now).context("schedule: its day never comes")?;
    ensure!(retention.last > 0, "retention.last: keep at least one backup");
    Ok(())
}

async fn store(master: &MasterContext, settings: &BackupSettings) -> Result<(), ApiError> {
    let operations = vec![put_json(BackupSettings::key(), settings)];
    match master
        .node
        .propose(&Transaction { operations, ..Transaction::default() })
        .await
        .map_err(api_error)?
    {
        TransactionReply::Applied { .. } => Ok(()),
        TransactionReply::Refused(reason) => {
            Err(ApiError::new(Reason::Conflict, format!("the store refuses the settings: {reason:?}")))
        }
    }
}
