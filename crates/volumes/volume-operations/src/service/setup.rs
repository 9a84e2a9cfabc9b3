//! Stores the settings of backups, once the target has been tried.

use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use jiff::Timestamp;
use xebec_apimachinery::error::ApiError;
use xebec_backup_rules::pruning::TargetInventory;
use xebec_backup_rules::retention::BackupRetention;
use xebec_backup_rules::target_writer::TargetRole;
use xebec_cluster_backup::s3::VARIABLES;
use xebec_kinds::batch::CronSchedule;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobResult, OpenTask};
use xebec_rpc::v1::EnableBackupsRequest;
use xebec_volume_backup::StorageAccess;

use super::refusal;
use crate::backups::settings::{BackupKeys, BackupSettings, DEFAULT_READ_BACK_DAYS, DEFAULT_SCHEDULE};
use crate::backups::target::{BackupTarget, NOT_ENABLED};
use crate::backups::upkeep_record::UpkeepRecord;
use crate::backups::writer_mark::WriterMark;
use crate::master::VolumeMaster;

const MAX_TEXT_BYTES: usize = 4096;

/// Returns the notices about the target.
pub(super) async fn enable(
    master: &VolumeMaster,
    mut request: EnableBackupsRequest,
) -> Result<Vec<String>, ApiError> {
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
    let EnableBackupsRequest { target, passphrase, variables, schedule, read_back_days, .. } = request;
    let mut keys =
        BackupKeys { passphrase, master_key: String::new(), variables: variables.into_iter().collect() };
    let task = Task::Open(OpenTask { passphrase: keys.passphrase.clone() });
    let opened = BackupTarget::new(&target, keys.clone()).map_err(refusal)?.for_user();
    let JobResult { key, warning, .. } = opened.run_here(task, StorageAccess::Open).await.map_err(refusal)?;
    let key = key.unwrap_or_default();
    keys.master_key = key.master_key;

    master.barrier().await?;
    let earlier = BackupSettings::load(&master.state());
    let of_repository = earlier.as_ref().filter(|it| it.repository_id == key.repository_id);
    let ancestors = earlier.as_ref().map(|earlier| earlier.ancestors.clone()).unwrap_or_default();
    let role = find_role(master, &opened, of_repository, &ancestors).await.map_err(refusal)?;
    // A full target must still take the settings by which it is pruned. The leader writes the mark later.
    if role == TargetRole::Writer
        && let Err(error) = WriterMark::write(master, &opened).await
    {
        tracing::warn!("failed to write the mark of the target's writer: {error:#}");
    }
    let settings = BackupSettings {
        target,
        is_enabled: true,
        schedule,
        retention,
        since: of_repository.filter(|it| it.is_enabled).map_or(master.now(), |earlier| earlier.since),
        repository_id: key.repository_id.clone(),
        sealed_keys: keys.seal(&*master.host).map_err(refusal)?,
        role,
        ancestors,
        read_back_days: read_back_days.unwrap_or(DEFAULT_READ_BACK_DAYS),
    };
    BackupSettings::replace(master, None, |_| Some(settings.clone())).await?;
    if of_repository.is_none() {
        UpkeepRecord::edit(master, None, |record| record.inventory = TargetInventory::default()).await?;
    }
    let mut notices = Vec::from_iter(opened.folder.notices().await.iter().map(ToString::to_string));
    notices.extend((!warning.is_empty()).then_some(warning));
    Ok(notices)
}

/// `earlier` are the cluster's settings, if they are for the same repository.
async fn find_role(
    master: &VolumeMaster,
    target: &BackupTarget,
    earlier: Option<&BackupSettings>,
    ancestors: &[String],
) -> anyhow::Result<TargetRole> {
    Ok(match (WriterMark::read(&target.folder).await?, earlier) {
        (Some(mark), _) if mark.cluster_id == master.cluster_id => TargetRole::Writer,
        (Some(_), Some(earlier)) if earlier.role == TargetRole::Writer => TargetRole::Standby,
        (_, Some(earlier)) => earlier.role,
        (Some(mark), None) if ancestors.contains(&mark.cluster_id) => TargetRole::Heir,
        (None, None) if target.storage(StorageAccess::Read).list_snapshots().await?.is_empty() => {
            TargetRole::Writer
        }
        (_, None) => TargetRole::Reader,
    })
}

pub(super) async fn take_over(master: &VolumeMaster) -> Result<(), ApiError> {
    master.barrier().await?;
    let settings = BackupSettings::load(&master.state()).filter(|settings| settings.is_enabled);
    let settings = settings.ok_or_else(|| refusal(NOT_ENABLED))?;
    let target = BackupTarget::load(master).map_err(refusal)?.for_user();
    WriterMark::write(master, &target).await.map_err(refusal)?;
    settings.store_role(master, None, TargetRole::Writer).await
}

pub(super) async fn disable(master: &VolumeMaster) -> Result<(), ApiError> {
    master.barrier().await?;
    BackupSettings::replace(master, None, |settings| Some(BackupSettings { is_enabled: false, ..settings? }))
        .await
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
