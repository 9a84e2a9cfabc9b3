//! Explains CronJobs: why they start no Job, how the last one went, and when the next one is due.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_kinds::batch::{CronSchedule, final_condition, handled_until};
use xebec_model::cron_job::spec;
use xebec_model::{ConcurrencyPolicy, object};

use super::job;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{inline_message, kind_and_name};

/// Explains the state of a CronJob.
pub(crate) fn explain(facts: &ClusterFacts, cron_job: &Object) -> Explanation {
    if spec::SUSPEND.get(cron_job) {
        return Explanation::unhealthy(cron_job, "is suspended, so it starts no Jobs.")
            .fix("Set its spec.suspend to false to resume it.");
    }
    let schedule = match CronSchedule::from_cron_job(cron_job) {
        Ok(schedule) => schedule,
        Err(error) => {
            return Explanation::unhealthy(cron_job, format!("starts no Jobs because of its {error}."))
                .fix("Correct this field.");
        }
    };
    let now = Timestamp::from_second(facts.now).unwrap_or_default();
    let previous = handled_until(cron_job).unwrap_or(now);
    let Some(next) = schedule.next_run(previous, now) else {
        let summary = "never runs, because the day in its schedule does not exist.";
        return Explanation::unhealthy(cron_job, summary).fix("Correct its spec.schedule.");
    };
    let jobs = facts.owned("Job", cron_job);
    let due = schedule.latest_run(previous, now);
    if let Some(obstacle) = due.and_then(|due| explain_obstacle(facts, cron_job, &jobs, due)) {
        return obstacle;
    }
    let wait = time::human_duration(next.as_second() - facts.now);
    let healthy = Explanation::healthy(cron_job, format!("is healthy: its next run is in {wait}."));
    let newest = jobs.iter().max_by_key(|job| object::metadata::CREATION_TIMESTAMP.text(job));
    match newest.map(|newest| job::explain(facts, newest)) {
        None => healthy,
        Some(last) if last.is_healthy() => healthy.merge(last),
        Some(last) => {
            let summary = format!("has not completed its last run; the next is in {wait}.");
            Explanation::unhealthy(cron_job, summary).caused_by(last)
        }
    }
}

/// Why a run that is due has not started.
fn explain_obstacle(
    facts: &ClusterFacts,
    cron_job: &Object,
    jobs: &[&Object],
    due: Timestamp,
) -> Option<Explanation> {
    if let Some(error) = job::creation_error(facts, cron_job) {
        let cause = inline_message(error.trim_start_matches("Error creating job: "));
        let refused = Explanation::unhealthy(cron_job, format!("cannot create its Job: {cause}."));
        return Some(refused.fix("Correct its jobTemplate, or change the quota or policy that rejects it."));
    }
    let forbids_overlap = spec::CONCURRENCY_POLICY.is(cron_job, ConcurrencyPolicy::Forbid);
    if let Some(running) = jobs.iter().find(|job| forbids_overlap && final_condition(job).is_none()) {
        let summary =
            format!("waits for {}, because its concurrencyPolicy is Forbid.", kind_and_name(running));
        let waiting = Explanation::unhealthy(cron_job, summary);
        let awaited = job::explain(facts, running);
        if awaited.is_healthy() {
            return Some(waiting.fix("Let that Job finish, or delete it."));
        }
        return Some(
            waiting
                .fix("Delete that Job once the jobTemplate is right: it keeps its own.")
                .caused_by(awaited),
        );
    }
    let deadline = spec::STARTING_DEADLINE_SECONDS.find(cron_job)?;
    let missed = Explanation::unhealthy(cron_job, format!("missed its run of {}.", time::rfc3339(due)));
    (facts.now - due.as_second() > deadline).then(|| missed.fix("Raise its startingDeadlineSeconds."))
}
