//! What the stored objects say about the backups of each claim, and of the whole cluster. Pure.

use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_api::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::storage::folder_node;
use xebec_model::volume_backup::{BACKUP, BackupStatus, is_scheduled};
use xebec_model::{namespace, node};
use xebec_rpc::v1::{self, BackupOverview};
use xebec_state::{Key, State};

use super::settings::{BackupSettings, DueTime};
use super::upkeep_record::UpkeepRecord;

/// A claim with its volume.
#[derive(Clone)]
pub(crate) struct BoundClaim {
    pub(crate) claim: Object,
    pub(crate) volume: Object,
    pub(crate) status: BackupStatus,
}

impl BoundClaim {
    pub(crate) fn list(state: &State) -> Vec<Self> {
        let claims = state.list(CLAIMS.plural, None).filter_map(|(.., entry)| decode_entry(entry));
        claims.filter_map(|claim| Self::new(state, claim)).collect()
    }

    pub(crate) fn find(state: &State, namespace: &str, name: &str) -> Option<Self> {
        Self::new(state, decode_entry(state.get(&Key::new(CLAIMS.plural, namespace, name))?)?)
    }

    /// Any user can name a volume in a claim, so the volume must name the claim too.
    fn new(state: &State, claim: Object) -> Option<Self> {
        let volume =
            decode_entry(state.get(&Key::new(VOLUMES.plural, "", spec::VOLUME_NAME.get(&claim)))?)?;
        let status = BackupStatus::from_volume(&volume);
        (claim_ref::UID.get(&volume) == claim.uid()).then_some(Self { claim, volume, status })
    }

    /// A new claim waits for the schedule.
    pub(crate) fn due_time(&self, settings: &BackupSettings, now: Timestamp) -> Option<DueTime> {
        if !is_scheduled(&self.claim) || folder_node(&self.volume).is_none() {
            return None;
        }
        let last = self.status.last.as_ref().map(|last| last.time).or(CREATION_TIMESTAMP.find(&self.volume));
        settings.due_time(last, now)
    }

    /// The status as it follows from the settings and the time.
    pub(crate) fn current_status(&self, settings: &BackupSettings, now: Timestamp) -> BackupStatus {
        let mut status = self.status.clone();
        status.is_overdue = self.due_time(settings, now).is_some_and(|time| now >= time.overdue_at);
        let is_built_in = folder_node(&self.volume).is_some();
        if !settings.is_enabled || !is_built_in {
            status.error.clear();
        }
        if settings.is_enabled && !is_built_in && is_scheduled(&self.claim) {
            status.error = format!(
                "only volumes of the built-in classes are backed up: protect it otherwise, and annotate it with {BACKUP}=false"
            );
        }
        status
    }
}

pub(crate) fn find_namespace_uid(state: &State, name: &str) -> String {
    let namespace = state.get(&Key::new(namespace::KIND.plural, "", name)).and_then(decode_entry);
    namespace.map(|namespace| namespace.uid().to_owned()).unwrap_or_default()
}

pub(crate) fn find_node(state: &State, name: &str) -> Option<Object> {
    state.get(&Key::new(node::KIND.plural, "", name)).and_then(decode_entry)
}

/// It needs no leader, so it also tells of one that makes no backups.
pub(crate) fn overview(state: &State, now: Timestamp) -> BackupOverview {
    let Some(settings) = BackupSettings::load(state) else { return BackupOverview::default() };
    let record = UpkeepRecord::load(state);
    let retention = settings.retention;
    let mut overview = BackupOverview {
        target: settings.target.clone(),
        is_enabled: settings.is_enabled,
        schedule: settings.schedule.clone(),
        retention: Some(v1::BackupRetention {
            last: retention.last,
            daily: retention.daily,
            weekly: retention.weekly,
            monthly: retention.monthly,
        }),
        objects_saved_at: record.objects_saved_at.map(rfc3339).unwrap_or_default(),
        pruned_at: record.pruned_at.map(rfc3339).unwrap_or_default(),
        is_prune_requested: record.is_prune_requested(),
        prune_error: record.prune_error.clone(),
        ..BackupOverview::default()
    };
    if !settings.is_enabled {
        return overview;
    }
    for (subject, error, time) in [
        ("the backup of the objects", &record.objects_error, settings.due_time(record.objects_saved_at, now)),
        ("the pruning and check of the repository", &record.prune_error, record.prune_time(&settings, now)),
    ] {
        if !error.is_empty() {
            overview.problems.push(format!("{subject} has failed: {error}"));
        } else if time.is_some_and(|time| now >= time.overdue_at) {
            overview.problems.push(format!("{subject} is overdue"));
        }
    }
    for bound in BoundClaim::list(state).iter().filter(|bound| is_scheduled(&bound.claim)) {
        overview.claims += 1;
        overview.due_claims +=
            u32::from(bound.due_time(&settings, now).is_some_and(|time| now >= time.due_at));
        if let Some(problem) = bound.current_status(&settings, now).problem() {
            overview.problems.push(format!(
                "claim {}/{}: {problem}",
                bound.claim.namespace(),
                bound.claim.name()
            ));
        }
    }
    overview
}
