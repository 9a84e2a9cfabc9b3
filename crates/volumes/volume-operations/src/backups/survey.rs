//! What the stored objects say about the backups of each claim, and of the whole cluster. Pure.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_backup_rules::listing::{ClaimData, ClaimName};
use xebec_backup_rules::schedule::{BackupSchedule, DueTime, update_status};
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::{namespace, node};
use xebec_rpc::v1::{self, BackupOverview};
use xebec_state::{Key, State};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_rules::backup_policy::{BACKUP, is_scheduled};

use super::settings::BackupSettings;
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

    pub(crate) fn describe_data(&self, state: &State) -> ClaimData {
        describe_data(state, &self.volume)
    }

    pub(crate) fn is_backed_up(&self) -> bool {
        is_scheduled(&self.claim) && folder_node(&self.volume).is_some()
    }

    pub(crate) fn due_time(&self, schedule: &BackupSchedule, now: Timestamp) -> Option<DueTime> {
        let created_at = CREATION_TIMESTAMP.find(&self.volume).unwrap_or_default();
        if self.is_backed_up() { schedule.claim_due_time(&self.status, created_at, now) } else { None }
    }

    /// The status as it follows from the time. `schedule` is `None` while the cluster makes no backups.
    pub(crate) fn current_status(&self, schedule: Option<&BackupSchedule>, now: Timestamp) -> BackupStatus {
        let due = schedule.and_then(|schedule| self.due_time(schedule, now));
        let mut status = update_status(&self.status, schedule, due, now);
        let is_built_in = folder_node(&self.volume).is_some();
        if schedule.is_none() || !is_built_in {
            status.error.clear();
        }
        if schedule.is_some() && !is_built_in && is_scheduled(&self.claim) {
            status.error = format!(
                "only volumes of the built-in classes are backed up: protect it otherwise, and annotate it with {BACKUP}=false"
            );
        }
        status
    }
}

pub(crate) fn describe_data(state: &State, volume: &Object) -> ClaimData {
    let namespace = claim_ref::NAMESPACE.get(volume);
    ClaimData {
        name: ClaimName {
            namespace: namespace.to_owned(),
            namespace_uid: find_namespace_uid(state, namespace),
            claim: claim_ref::NAME.get(volume).to_owned(),
        },
        origin_uid: Lineage::from_volume(volume).origin_uid,
        last: BackupStatus::from_volume(volume).last,
        created_at: CREATION_TIMESTAMP.find(volume).unwrap_or_default(),
    }
}

pub(crate) fn find_claim_data(state: &State, namespace: &str, name: &str) -> Option<ClaimData> {
    Some(BoundClaim::find(state, namespace, name)?.describe_data(state))
}

pub(crate) fn is_any_backup_requested(claims: &[BoundClaim], record: &UpkeepRecord) -> bool {
    record.are_objects_requested() || claims.iter().any(|bound| bound.status.is_requested())
}

/// The objects follow the schedule, and also the end of each claim's backup.
pub(crate) fn objects_due_time(
    claims: &[BoundClaim],
    record: &UpkeepRecord,
    schedule: &BackupSchedule,
    now: Timestamp,
) -> Option<DueTime> {
    let mut time = schedule.due_time(record.objects_saved_at, now)?;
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

/// The state of all backups. It needs no leader, so it also tells of one that makes none.
#[must_use]
pub fn overview(state: &State, now: Timestamp) -> BackupOverview {
    let settings = BackupSettings::load(state);
    let record = UpkeepRecord::load(state);
    let claims = BoundClaim::list(state);
    let schedule = settings.as_ref().and_then(BackupSettings::find_own_schedule);
    let mut overview = settings.map(|settings| describe_target(&settings, &record)).unwrap_or_default();
    overview.is_backup_requested = is_any_backup_requested(&claims, &record);
    if !overview.is_enabled && !record.default_error.is_empty() {
        overview.problems.push(format!("the backup of the objects has failed: {}", record.default_error));
    }
    if let Some(schedule) = &schedule {
        for (subject, error, time) in [
            (
                "the backup of the objects",
                &record.objects_error,
                schedule.due_time(record.objects_saved_at, now),
            ),
            (
                "the check and pruning of the repository",
                &record.prune_error,
                schedule.prune_time(record.pruned_at, now),
            ),
        ] {
            if !error.is_empty() {
                overview.problems.push(format!("{subject} has failed: {error}"));
            } else if time.is_some_and(|time| now >= time.overdue_at) {
                overview.problems.push(format!("{subject} is overdue"));
            }
        }
    }
    for bound in claims.iter().filter(|bound| is_scheduled(&bound.claim)) {
        let due = schedule.as_ref().and_then(|schedule| bound.due_time(schedule, now));
        let status = bound.current_status(schedule.as_ref(), now);
        overview.claims += 1;
        overview.due_claims += u32::from(due.is_some_and(|time| now >= time.due_at));
        overview.unprotected_claims += u32::from(status.find_gap().is_some());
        if let Some(fault) = status.find_gap().filter(|gap| gap.is_fault()) {
            overview.problems.push(format!(
                "claim {}/{}: {fault}",
                bound.claim.namespace(),
                bound.claim.name()
            ));
        }
    }
    overview
}

fn describe_target(settings: &BackupSettings, record: &UpkeepRecord) -> BackupOverview {
    let retention = settings.retention;
    let read_only_cause = if settings.is_enabled { settings.role.describe_limit() } else { None };
    BackupOverview {
        target: settings.target.clone(),
        is_enabled: settings.is_enabled,
        schedule: settings.schedule.clone(),
        retention: Some(v1::BackupRetention {
            last: retention.last,
            daily: retention.daily,
            weekly: retention.weekly,
            monthly: retention.monthly,
        }),
        read_back_days: settings.read_back_days,
        read_only_cause: read_only_cause.unwrap_or_default().to_owned(),
        problems: Vec::from_iter(read_only_cause.map(str::to_owned)),
        objects_saved_at: record.objects_saved_at.map(rfc3339).unwrap_or_default(),
        pruned_at: record.pruned_at.map(rfc3339).unwrap_or_default(),
        is_prune_requested: record.is_prune_requested(),
        prune_error: record.prune_error.clone(),
        damaged_backups: record.inventory.count_damaged().try_into().unwrap_or(u32::MAX),
        ..BackupOverview::default()
    }
}

#[cfg(test)]
mod tests {
    use xebec_backup_rules::retention::BackupRetention;
    use xebec_backup_rules::target_writer::TargetRole;
    use xebec_json::{Value, json};
    use xebec_state::{Operation, Transaction};
    use xebec_volume_records::local_path::EARLIER_CLAIM;
    use xebec_volume_records::volume_backup::LastBackup;
    use xebec_volume_records::volume_move::place_on_node;

    use super::*;
    use xebec_apiserver::store::put_json;

    fn time(day_and_time: &str) -> Timestamp {
        format!("2026-03-{day_and_time}:00Z").parse().expect("a time")
    }

    fn settings() -> BackupSettings {
        BackupSettings {
            target: "/b/".to_owned(),
            is_enabled: true,
            schedule: "0 3 * * *".to_owned(),
            retention: BackupRetention::default(),
            repository_id: String::new(),
            since: time("01T00:00"),
            sealed_keys: String::new(),
            role: TargetRole::Writer,
            ancestors: Vec::new(),
            read_back_days: 30,
        }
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
            let BackupOverview { due_claims, unprotected_claims, claims, .. } = overview;
            format!("{due_claims} of {claims} due, {unprotected_claims} unprotected; {}", problems.join("; "))
        };
        assert_eq!(
            ["02T12:29", "02T12:30", "02T18:30"].map(describe),
            [
                "0 of 3 due, 3 unprotected; share: only volumes",
                "2 of 3 due, 3 unprotected; share: only volumes",
                "2 of 3 due, 3 unprotected; data: its backup is overdue; share: only volumes; undone: its backup is overdue",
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
            let schedule = settings().find_own_schedule().expect("it writes");
            objects_due_time(&[claim.clone()], &record, &schedule, time("03T06:00")).map(|it| it.due_at)
        };
        assert_eq!(["03T03:45", "03T05:01"].map(due_at), [Some(time("03T05:00")), Some(time("04T03:00"))]);
    }
}
