//! What the stored objects say about the backups of each claim, and of the whole cluster. Pure.

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::{namespace, node};
use xebec_rpc::v1::{self, BackupOverview};
use xebec_state::{Key, State};
use xebec_volume_records::local_path::{EARLIER_CLAIM, folder_node};
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_rules::backup_policy::{BACKUP, is_scheduled};

use super::settings::{BackupSettings, DueTime};
use super::upkeep_record::UpkeepRecord;

/// An undone claim has data, but its new volume knows of no backup. The objects are saved with its first one, so its
/// user gets this long to create the Secrets again.
const UNDONE_CLAIM_DELAY: SignedDuration = SignedDuration::from_hours(1);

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
        if let Some(last) = &self.status.last {
            return settings.due_time(Some(last.time), now);
        }
        let created_at = CREATION_TIMESTAMP.find(&self.volume);
        let mut time = settings.due_time(created_at, now)?;
        if self.volume.annotation(EARLIER_CLAIM).is_some()
            && let Some(latest) = created_at.and_then(|time| time.checked_add(UNDONE_CLAIM_DELAY).ok())
        {
            time.due_at = time.due_at.min(latest);
        }
        Some(time)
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

/// The objects follow the schedule, and also the end of each claim's backup.
pub(crate) fn objects_due_time(
    claims: &[BoundClaim],
    record: &UpkeepRecord,
    settings: &BackupSettings,
    now: Timestamp,
) -> Option<DueTime> {
    let mut time = settings.due_time(record.objects_saved_at, now)?;
    let ends = claims.iter().filter_map(|bound| Some(bound.status.last.as_ref()?.ended_at));
    if let Some(newest) = ends.filter(|end| *end <= now).max()
        && record.objects_saved_at < Some(newest)
    {
        time.due_at = time.due_at.min(newest);
    }
    Some(time)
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

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_state::{Operation, Transaction};
    use xebec_volume_records::volume_backup::LastBackup;
    use xebec_volume_records::volume_move::place_on_node;

    use super::*;
    use crate::json_record::put_json;

    fn time(day_and_time: &str) -> Timestamp {
        format!("2026-03-{day_and_time}:00Z").parse().expect("a time")
    }

    fn settings() -> BackupSettings {
        BackupSettings::sample("0 3 * * *", time("01T00:00"))
    }

    /// Both objects get the annotations, and were created at noon of the second day.
    fn new_claim(name: &str, annotations: &Value, node: Option<&str>) -> BoundClaim {
        let metadata = json!({"name": name, "namespace": "shop", "uid": name, "annotations": annotations,
            "creationTimestamp": rfc3339(time("02T12:00"))});
        let claim = Object::from_typed(&json!({"metadata": metadata, "spec": {"volumeName": name}}));
        let mut volume =
            Object::from_typed(&json!({"metadata": metadata, "spec": {"claimRef": {"uid": name}}}));
        if let Some(node) = node {
            place_on_node(&mut volume, node, "/volumes");
        }
        BoundClaim { claim, volume, status: BackupStatus::default() }
    }

    #[test]
    fn each_claim_that_has_not_opted_out_counts_and_becomes_overdue() {
        let claims = [
            new_claim("data", &json!({}), Some("n1")),
            new_claim("undone", &json!({EARLIER_CLAIM: "1"}), Some("n1")),
            new_claim("cache", &json!({BACKUP: "false"}), Some("n1")),
            new_claim("share", &json!({}), None),
        ];
        let mut operations = vec![put_json(BackupSettings::key(), &settings())];
        for BoundClaim { claim, volume, .. } in claims {
            operations
                .push(Operation::Put(Key::new(VOLUMES.plural, "", volume.name()), volume.to_json().into()));
            operations
                .push(Operation::Put(Key::new(CLAIMS.plural, "shop", claim.name()), claim.to_json().into()));
        }
        let mut state = State::default();
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        let describe = |now: &str| {
            let overview = overview(&state, time(now));
            let of_claims =
                overview.problems.iter().filter_map(|problem| problem.strip_prefix("claim shop/"));
            let problems =
                Vec::from_iter(of_claims.map(|problem| problem.split(" of the").next().unwrap_or_default()));
            format!("{} of {} due; {}", overview.due_claims, overview.claims, problems.join("; "))
        };
        assert_eq!(
            ["02T12:59", "02T13:00", "03T03:00", "03T09:00"].map(describe),
            [
                "0 of 3 due; share: only volumes",
                "1 of 3 due; share: only volumes",
                "2 of 3 due; share: only volumes",
                "2 of 3 due; data: its backup is overdue; share: only volumes; undone: its backup is overdue",
            ]
        );
    }

    #[test]
    fn objects_that_were_saved_during_a_long_backup_are_due_at_its_end() {
        let mut claim = new_claim("data", &json!({}), Some("n1"));
        claim.status.last = Some(LastBackup {
            id: String::new(),
            time: time("03T03:00"),
            ended_at: time("03T05:00"),
            cluster_id: String::new(),
        });
        let due_at = |saved_at: &str| {
            let record = UpkeepRecord { objects_saved_at: Some(time(saved_at)), ..UpkeepRecord::default() };
            objects_due_time(&[claim.clone()], &record, &settings(), time("03T06:00")).map(|it| it.due_at)
        };
        assert_eq!(["03T03:45", "03T05:01"].map(due_at), [Some(time("03T05:00")), Some(time("04T03:00"))]);
    }
}
