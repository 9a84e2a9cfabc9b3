//! The setting that holds while backups are not enabled: the objects alone go to a folder of the leader's host.
//!
//! Claims are left out, because their data could fill the disk that they are on. The package puts the files of this
//! setting into `/etc/xebec`, and they are read for each backup.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use jiff::Timestamp;
use xebec_apiserver::store::decode_entry;
use xebec_backup_rules::retention::BackupRetention;
use xebec_backup_rules::schedule::BackupSchedule;
use xebec_cluster_backup::{BackupLocation, decode_passphrase};
use xebec_files::{if_found, text_file};
use xebec_kinds::batch::CronSchedule;
use xebec_model::namespace;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_state::{Key, State};

use super::settings::DEFAULT_SCHEDULE;

const PASSPHRASE_FILE: &str = "backup.passphrase";
const VARIABLES_FILE: &str = "backup.environment";
const DEFAULT_TARGET: &str = "/var/lib/xebec/backups/";

pub(crate) struct DefaultSetting {
    pub(crate) folder: PathBuf,
}

/// What the files say now.
pub(crate) struct DefaultPlan {
    /// It ends with a slash.
    pub(crate) target: String,
    pub(crate) folder: BackupLocation,
    pub(crate) passphrase: Vec<u8>,
    pub(crate) schedule_text: String,
    pub(crate) schedule: BackupSchedule,
    pub(crate) retention: BackupRetention,
}

impl DefaultSetting {
    /// A variable that the file does not set is that of the process.
    pub(crate) fn read(&self) -> Result<DefaultPlan> {
        let file = self.folder.join(VARIABLES_FILE);
        let text = if_found(fs::read(&file)).and_then(|saved| text_file::decode(saved.unwrap_or_default()));
        let text = text.with_context(|| file.display().to_string())?;
        let assigned = parse_assignments(&text);
        let variable =
            |name: &str| assigned.get(name).map(|it| (*it).to_owned()).or_else(|| std::env::var(name).ok());
        let invalid =
            |name: &str, fix: &dyn std::fmt::Display| anyhow!("{name} in {}: {fix}", file.display());

        let mut target = variable("XEBEC_BACKUP_TARGET").unwrap_or_else(|| DEFAULT_TARGET.to_owned());
        if !target.ends_with('/') {
            target.push('/');
        }
        let folder = BackupLocation::parse(Path::new(&target), variable)?;
        let schedule_text = variable("XEBEC_BACKUP_SCHEDULE").unwrap_or_else(|| DEFAULT_SCHEDULE.to_owned());
        let cron =
            CronSchedule::parse(&schedule_text).map_err(|error| invalid("XEBEC_BACKUP_SCHEDULE", &error))?;
        let schedule = BackupSchedule { cron, since: Timestamp::UNIX_EPOCH };
        let mut retention = BackupRetention::default();
        if let Some(days) = variable("XEBEC_BACKUP_KEEP") {
            retention.daily =
                days.parse().map_err(|_| invalid("XEBEC_BACKUP_KEEP", &"give a number of days"))?;
        }
        let file = self.folder.join(PASSPHRASE_FILE);
        let passphrase = decode_passphrase(&fs::read(&file).with_context(|| file.display().to_string())?);
        ensure!(!passphrase.is_empty(), "{} is empty: write a passphrase into it", file.display());
        Ok(DefaultPlan { target, folder, passphrase, schedule_text, schedule, retention })
    }
}

/// When the cluster was founded, whatever restores have followed. Older files at the target are another cluster's.
pub(crate) fn find_founding_time(state: &State) -> Option<Timestamp> {
    let first = decode_entry(state.get(&Key::new(namespace::KIND.plural, "", "kube-system"))?)?;
    CREATION_TIMESTAMP.find(&first)
}

/// Lines of `NAME=VALUE`, as in an `EnvironmentFile` of systemd. A value may be in quotes, and `$` is no variable.
fn parse_assignments(text: &str) -> HashMap<&str, &str> {
    let assignments = text.lines().filter_map(|line| line.split_once('='));
    assignments.map(|(name, value)| (name.trim(), unquote(value.trim()))).collect()
}

fn unquote(value: &str) -> &str {
    ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(value)
}
