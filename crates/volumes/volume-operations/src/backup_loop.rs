//! Makes the backups that are due: of the claims, then of the objects, and once a day it checks and prunes
//! the repository. While backups are not enabled, it follows [the default setting](crate::backups::default_setting).
//!
//! rustic takes no locks, so this loop keeps pruning apart from backups. Only the leader reaches the target for either,
//! and each removal first has a majority confirm its term. A record says that a pruning has begun. Whoever finds it
//! without that pruning waits until no removal can be on its way any more.

mod alarm;
mod claims;
mod objects;
mod pruning;
mod writer_watch;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select_all;
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::backoff::Backoff;
use xebec_backup_rules::schedule::{BackupSchedule, DueTime};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_state::State;
use xebec_volume_backup::FENCED_TIME;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;

use self::alarm::{Alarm, to_instant};
use self::claims::ClaimGroup;
use crate::backups::RECORDS;
use crate::backups::default_setting::find_founding_time;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{BoundClaim, objects_due_time};
use crate::backups::upkeep_record::UpkeepRecord;
use crate::master::{VolumeMaster, VolumeTerm};
use crate::tasks::{PAUSE, RunningBackups, VolumeWriter};

const COMPONENT: &str = "volume-backups";
const MAX_JOBS: usize = 4;
const MAX_JOBS_PER_NODE: usize = 2;
/// With a margin for a request that was given up at the last moment.
const FENCE_WAIT: Duration = FENCED_TIME.saturating_add(Duration::from_secs(5));
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(5);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30 * 60);
const BACKOFF: Backoff = Backoff::new(FIRST_RETRY_DELAY, MAX_RETRY_DELAY);
/// An urgent pruning holds new backups up, but not while it waits for one that has run for longer than this.
const MAX_PRUNING_WAIT: Duration = Duration::from_secs(3600);
/// The objects wait for the backups of claims, but no longer than this.
const MAX_OBJECTS_DELAY: SignedDuration = SignedDuration::from_mins(45);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum JobSubject {
    Volume(String),
    Objects,
    Pruning,
}

impl JobSubject {
    fn volume(&self) -> Option<String> {
        if let Self::Volume(name) = self { Some(name.clone()) } else { None }
    }
}

struct BackupJob {
    subjects: Vec<JobSubject>,
    node: Option<String>,
    started_at: Instant,
    /// Returns whether it has succeeded.
    task: AbortOnDropHandle<bool>,
}

/// The time before which a subject's job is not repeated, unless a user asks for it.
struct JobRest {
    until: Instant,
    /// In a row.
    failures: u32,
}

/// What each job works with.
#[derive(Clone)]
struct JobContext {
    writer: VolumeWriter,
    master: Arc<VolumeMaster>,
}

struct BackupLoop {
    context: JobContext,
    /// Those of the running jobs.
    settings: Option<BackupSettings>,
    jobs: Vec<BackupJob>,
    rests: HashMap<JobSubject, JobRest>,
    /// When every change of an earlier leader or a dropped job has arrived, or never will.
    fenced_at: Instant,
    alarm: Alarm,
    running: RunningBackups,
}

/// Runs until the term ends.
pub(crate) async fn run(term: VolumeTerm, running: RunningBackups) {
    let master = term.master.clone();
    let context = JobContext { writer: VolumeWriter { term, component: COMPONENT }, master };
    let backups = BackupLoop {
        context: context.clone(),
        settings: None,
        jobs: Vec::new(),
        rests: HashMap::new(),
        fenced_at: Instant::now() + FENCE_WAIT,
        alarm: Alarm(Instant::now()),
        running,
    };
    tokio::select! {
        () = backups.run() => {}
        never = context.watch_writer() => match never {},
    }
}

impl BackupLoop {
    async fn run(mut self) {
        let mut revisions = self.context.writer.term.revisions.clone();
        let mut seen_changes = None;
        loop {
            let state = self.context.master.state();
            let changes =
                Some([RECORDS, VOLUMES.plural, CLAIMS.plural].map(|resource| state.changed_at(resource)));
            if changes != seen_changes || Instant::now() >= self.alarm.0 {
                seen_changes = changes;
                Box::pin(self.make_pass(&state)).await;
                let subjects = self.jobs.iter().flat_map(|job| &job.subjects);
                self.running.replace(subjects.filter_map(JobSubject::volume).collect());
            }
            drop(state);
            sleep(PAUSE).await;
            let wake_at = self.alarm.0;
            tokio::select! {
                biased;
                () = self.reap_job() => seen_changes = None,
                changed = revisions.changed() => if changed.is_err() { return },
                () = sleep_until(wake_at) => {}
            }
        }
    }

    async fn make_pass(&mut self, state: &State) {
        self.alarm = Alarm::latest();
        let settings = BackupSettings::load(state);
        if settings != self.settings {
            self.drop_jobs(|_| true);
            self.rests.clear();
            self.settings.clone_from(&settings);
        }
        if settings.as_ref().is_none_or(|settings| !settings.is_enabled) {
            self.start_default_job(state);
        }
        let Some(settings) = settings else { return };
        let schedule = settings.find_own_schedule();
        let mut claims = BoundClaim::list(state);
        for bound in &mut claims {
            self.update_status(bound, &settings, schedule.as_ref()).await;
        }
        // A restore would stop the pods, and then wait for the backup.
        let is_replaced = |bound: &mut BoundClaim| {
            VolumeOperation::from_volume(&bound.volume)
                .is_some_and(|it| !matches!(it, VolumeOperation::Move { .. }))
        };
        let replaced = Vec::from_iter(claims.extract_if(.., is_replaced).map(|bound| subject_of(&bound)));
        self.drop_jobs(|job| job.subjects.iter().any(|subject| replaced.contains(subject)));

        let record = UpkeepRecord::load(state);
        if self.is_running(&JobSubject::Pruning) {
            return;
        }
        if record.is_pruning {
            return self.end_lost_pruning().await;
        }
        let Some(schedule) = schedule else { return };
        let prune_time = schedule.prune_time(record.pruned_at, self.now());
        let wants_pruning = self.is_wanted(&JobSubject::Pruning, prune_time, record.is_prune_requested());
        let is_urgent =
            record.is_prune_requested() || prune_time.is_some_and(|it| self.now() >= it.overdue_at);
        let may_wait = self.jobs.iter().all(|job| job.started_at.elapsed() < MAX_PRUNING_WAIT);
        if !((wants_pruning && is_urgent || record.has_leftovers) && may_wait) {
            self.start_claim_jobs(state, &claims, &schedule);
        }
        self.start_objects_job(&claims, &record, &settings, &schedule);
        if !(wants_pruning || record.has_leftovers)
            || !self.jobs.is_empty()
            || !self.alarm.pass_or_wake_at(self.fenced_at)
        {
            return;
        }
        if record.has_leftovers {
            self.start(vec![JobSubject::Pruning], None, self.context.clone().free_leftovers());
        } else {
            self.start(vec![JobSubject::Pruning], None, self.context.clone().prune(settings, record));
        }
    }

    async fn update_status(
        &mut self,
        bound: &mut BoundClaim,
        settings: &BackupSettings,
        schedule: Option<&BackupSchedule>,
    ) {
        let now = self.now();
        if let Some(time) = schedule.and_then(|schedule| bound.due_time(schedule, now)) {
            self.alarm.wake_at(to_instant(time.overdue_at, now));
        }
        let mut status = bound.current_status(schedule, now);
        // Long afterwards, it would take the target from a writer that only reboots.
        if !settings.role.takes_requests() {
            status.served_requests = status.requests;
        }
        // The commit of a move fails if its volume has changed.
        if status == bound.status || !allows_backup(bound) {
            return;
        }
        status.set(&mut bound.volume);
        bound.status = status;
        if let Err(error) = self.context.writer.update(bound.volume.clone()).await {
            tracing::debug!(volume = bound.volume.name(), %error, "failed to update the status of backups");
            self.alarm.wake_at(Instant::now() + FIRST_RETRY_DELAY);
        }
    }

    async fn end_lost_pruning(&mut self) {
        if !self.alarm.pass_or_wake_at(self.fenced_at) {
            return;
        }
        if let Err(error) = self.context.edit_record(|record| record.is_pruning = false).await {
            tracing::warn!(%error, "failed to record the end of an interrupted pruning");
            self.alarm.wake_at(Instant::now() + FIRST_RETRY_DELAY);
        }
    }

    /// What has been due for longest comes first, so no user's requests hold up the schedule.
    fn start_claim_jobs(&mut self, state: &State, claims: &[BoundClaim], schedule: &BackupSchedule) {
        let mut wanted = Vec::new();
        for bound in claims.iter().filter(|bound| allows_backup(bound)) {
            let time = bound.due_time(schedule, self.now());
            let subject = subject_of(bound);
            // A backup that a user has asked for in vain is repeated like a scheduled one.
            let has_failed = self.rests.contains_key(&subject);
            let time = time.map(|time| {
                if has_failed { DueTime { due_at: self.now().min(time.due_at), ..time } } else { time }
            });
            if self.is_wanted(&subject, time, bound.status.is_requested()) {
                wanted.push((time.map_or(Timestamp::MAX, |time| time.due_at), bound));
            }
        }
        wanted.sort_by_key(|(due_at, _)| *due_at);
        for (_, bound) in wanted {
            if self.jobs.iter().filter(|job| job.node.is_some()).count() >= MAX_JOBS {
                return;
            }
            let is_busy = |node: &str| {
                self.jobs.iter().filter(|job| job.node.as_deref() == Some(node)).count() >= MAX_JOBS_PER_NODE
            };
            let Some(node) = folder_node(&bound.volume).filter(|node| !is_busy(node)) else {
                continue;
            };
            let group = ClaimGroup::around(state, bound, node, claims);
            if group.connected.iter().any(|volume| self.is_running(&JobSubject::Volume(volume.clone()))) {
                continue;
            }
            let subjects = group.members.iter().map(subject_of).collect();
            self.start(subjects, Some(node.to_owned()), self.context.clone().back_up_claims(group));
        }
    }

    fn start_objects_job(
        &mut self,
        claims: &[BoundClaim],
        record: &UpkeepRecord,
        settings: &BackupSettings,
        schedule: &BackupSchedule,
    ) {
        let now = self.now();
        let time = objects_due_time(claims, record, schedule, now);
        // The user has asked for objects that name the new backups of all claims.
        let is_requested = record.are_objects_requested()
            && !claims.iter().any(|bound| bound.status.is_requested() && allows_backup(bound));
        let time = time.map(|time| if is_requested { DueTime { due_at: now, ..time } } else { time });
        if self.is_objects_job_wanted(time, is_requested)
            && let Some(latest) = time.and_then(|time| time.due_at.checked_add(MAX_OBJECTS_DELAY).ok())
            && (self.jobs.is_empty() || is_requested || self.alarm.pass_or_wake_at(to_instant(latest, now)))
        {
            let served = if is_requested { record.objects_requests } else { record.served_objects_requests };
            self.start(
                vec![JobSubject::Objects],
                None,
                self.context.clone().save_objects(settings.retention, served),
            );
        }
    }

    fn start_default_job(&mut self, state: &State) {
        let Some(setting) = &self.context.master.default_setting else { return };
        let plan = setting.read();
        let record = UpkeepRecord::load(state);
        let now = self.now();
        // A new cluster waits for the first run, so that it does not hide the backups from which it may be restored.
        let last = record.default_saved_at.or_else(|| find_founding_time(state)).unwrap_or(now);
        let time = match &plan {
            Ok(plan) if record.default_error.is_empty() && !record.are_objects_requested() => {
                plan.schedule.due_time(Some(last), now)
            }
            _ => Some(DueTime { due_at: now, overdue_at: now }),
        };
        if self.is_objects_job_wanted(time, record.are_objects_requested()) {
            let job = self.context.clone().save_objects_by_default(plan, record.objects_requests);
            self.start(vec![JobSubject::Objects], None, job);
        }
    }

    /// A request does not wait out the pause after a failure, but that after a success.
    fn is_objects_job_wanted(&mut self, time: Option<DueTime>, is_requested: bool) -> bool {
        let has_failed = self.rests.get(&JobSubject::Objects).is_some_and(|rest| rest.failures > 0);
        self.is_wanted(&JobSubject::Objects, time, is_requested && has_failed)
    }

    fn is_wanted(&mut self, subject: &JobSubject, time: Option<DueTime>, is_requested: bool) -> bool {
        if self.is_running(subject) {
            return false;
        }
        let now = self.now();
        let rest_end = self.rests.get(subject).map(|rest| rest.until);
        is_requested
            || time.is_some_and(|time| self.alarm.pass_or_wake_at(to_instant(time.due_at, now)))
                && rest_end.is_none_or(|end| self.alarm.pass_or_wake_at(end))
    }

    fn is_running(&self, subject: &JobSubject) -> bool {
        self.jobs.iter().any(|job| job.subjects.contains(subject))
    }

    fn now(&self) -> Timestamp {
        self.context.master.now()
    }

    fn start(
        &mut self,
        subjects: Vec<JobSubject>,
        node: Option<String>,
        job: impl Future<Output = bool> + Send + 'static,
    ) {
        let is_pruning = |subjects: &[JobSubject]| subjects.contains(&JobSubject::Pruning);
        assert!(
            self.jobs.iter().all(|job| !is_pruning(&job.subjects) && !is_pruning(&subjects)),
            "a pruning runs alone"
        );
        tracing::debug!(?subjects, "starting a job of the backups");
        let task = AbortOnDropHandle::new(tokio::spawn(Box::pin(job)));
        self.jobs.push(BackupJob { subjects, node, started_at: Instant::now(), task });
    }

    fn drop_jobs(&mut self, is_dropped: impl Fn(&BackupJob) -> bool) {
        if self.jobs.extract_if(.., |job| is_dropped(job)).count() > 0 {
            self.fenced_at = Instant::now() + FENCE_WAIT;
        }
    }

    /// Waits for the end of a job. May be canceled.
    async fn reap_job(&mut self) {
        if self.jobs.is_empty() {
            return std::future::pending().await;
        }
        let (outcome, index, _) = select_all(self.jobs.iter_mut().map(|job| &mut job.task)).await;
        let BackupJob { subjects, started_at, .. } = self.jobs.swap_remove(index);
        let has_succeeded = outcome.unwrap_or(false);
        if !has_succeeded && subjects.contains(&JobSubject::Pruning) {
            self.fenced_at = Instant::now() + FENCE_WAIT;
        }
        for subject in subjects {
            let failures = self.rests.remove(&subject).map_or(0, |rest| rest.failures).saturating_add(1);
            let rest = match (&subject, has_succeeded) {
                (_, false) => JobRest { until: Instant::now() + BACKOFF.wait_after(failures), failures },
                // Each user's request is followed by a backup of the objects, whose name has only seconds.
                (JobSubject::Objects, true) => {
                    let until = Instant::now() + started_at.elapsed().max(Duration::from_secs(1)) * 4;
                    JobRest { until, failures: 0 }
                }
                (_, true) => continue,
            };
            self.rests.insert(subject, rest);
        }
        self.rests.retain(|_, rest| rest.until.elapsed() < MAX_RETRY_DELAY);
    }
}

impl JobContext {
    async fn edit_record(&self, change: impl Fn(&mut UpkeepRecord)) -> anyhow::Result<()> {
        Ok(UpkeepRecord::edit(&self.master, Some(self.writer.term.number), change).await?)
    }
}

fn allows_backup(bound: &BoundClaim) -> bool {
    VolumeOperation::from_volume(&bound.volume).is_none_or(|operation| operation.allows_backup())
}

fn subject_of(bound: &BoundClaim) -> JobSubject {
    JobSubject::Volume(bound.volume.name().to_owned())
}
