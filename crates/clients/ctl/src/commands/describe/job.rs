//! Describes Jobs and CronJobs: their progress, their limits and the pod template.

use xebec_apimachinery::object::Object;
use xebec_model::job::{self, status};
use xebec_model::{JobSpec, cron_job, job_spec, object_reference};

use super::page::{DescriptionPage, join, pairs, scalar};
use super::{generic, pod};

pub(super) fn describe_job(job: &Object, page: &mut DescriptionPage) {
    page.metadata(job);
    page.field("Selector", pairs(job::spec::selector::MATCH_LABELS.get(job)));
    let [active, ready, succeeded, failed] =
        [status::ACTIVE, status::READY, status::SUCCEEDED, status::FAILED].map(|field| field.get(job));
    page.field("Pods", format!("{active} active ({ready} ready), {succeeded} succeeded, {failed} failed"));
    page.optional("Completed Indexes", status::COMPLETED_INDEXES.get(job));
    page.optional("Failed Indexes", status::FAILED_INDEXES.get(job));
    page.optional("Start Time", status::START_TIME.text(job));
    page.optional("Completed At", status::COMPLETION_TIME.text(job));
    describe_spec(job::SPEC.get(job), page);
    page.conditions(job);
}

pub(super) fn describe_cron_job(cron_job: &Object, page: &mut DescriptionPage) {
    page.metadata(cron_job);
    for (name, field) in [
        ("Schedule", cron_job::spec::SCHEDULE.untyped()),
        ("Time Zone", cron_job::spec::TIME_ZONE.untyped()),
        ("Concurrency Policy", cron_job::spec::CONCURRENCY_POLICY.untyped()),
        ("Suspend", cron_job::spec::SUSPEND.untyped()),
        ("Starting Deadline", cron_job::spec::STARTING_DEADLINE_SECONDS.untyped()),
        ("Successes Kept", cron_job::spec::SUCCESSFUL_JOBS_HISTORY_LIMIT.untyped()),
        ("Failures Kept", cron_job::spec::FAILED_JOBS_HISTORY_LIMIT.untyped()),
        ("Last Schedule", cron_job::status::LAST_SCHEDULE_TIME.untyped()),
        ("Last Success", cron_job::status::LAST_SUCCESSFUL_TIME.untyped()),
    ] {
        page.optional(name, scalar(field.json(cron_job)));
    }
    let active = cron_job::status::ACTIVE.get(cron_job).map(|job| object_reference::NAME.get(job));
    page.field("Active Jobs", join(active, "\n"));
    if let Some(spec) = cron_job::spec::job_template::SPEC.find(cron_job) {
        page.section("Job Template", |page| describe_spec(spec, page));
    }
}

fn describe_spec(spec: &JobSpec, page: &mut DescriptionPage) {
    for (name, field) in [
        ("Parallelism", job_spec::PARALLELISM.untyped()),
        ("Completions", job_spec::COMPLETIONS.untyped()),
        ("Completion Mode", job_spec::COMPLETION_MODE.untyped()),
        ("Suspend", job_spec::SUSPEND.untyped()),
        ("Managed By", job_spec::MANAGED_BY.untyped()),
        ("Backoff Limit", job_spec::BACKOFF_LIMIT.untyped()),
        ("Limit Per Index", job_spec::BACKOFF_LIMIT_PER_INDEX.untyped()),
        ("Max Failed Indexes", job_spec::MAX_FAILED_INDEXES.untyped()),
        ("Active Deadline", job_spec::ACTIVE_DEADLINE_SECONDS.untyped()),
        ("TTL After Finished", job_spec::TTL_SECONDS_AFTER_FINISHED.untyped()),
        ("Pod Replacement", job_spec::POD_REPLACEMENT_POLICY.untyped()),
        ("Pod Failure Policy", job_spec::POD_FAILURE_POLICY.untyped()),
        ("Success Policy", job_spec::SUCCESS_POLICY.untyped()),
    ] {
        if let Some(value) = field.json(spec) {
            generic::value(name, value, page);
        }
    }
    page.section("Pod Template", |page| pod::template(job_spec::TEMPLATE.get(spec), page));
}
