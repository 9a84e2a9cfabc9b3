//! Whether a Job succeeds or fails. A verdict in the status is final; until then, failure comes first.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::batch::IndexSet;
use xebec_model::ConditionStatus::True;
use xebec_model::job::{spec, status};
use xebec_model::{RestartPolicy, SuccessPolicyRule, condition, container_status, pod, success_policy_rule};

use super::add_seconds;
use super::failure_policy::FailureAction;
use super::indexed_pods::is_indexed;
use super::job_pod::PodOutcome;
use super::progress::JobProgress;
use crate::conditions::NewCondition;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JobOutcome {
    Success,
    Failure,
}

impl JobOutcome {
    fn interim_type(self) -> &'static str {
        match self {
            Self::Success => "SuccessCriteriaMet",
            Self::Failure => "FailureTarget",
        }
    }
}

/// How a Job ends.
pub(super) struct JobVerdict<'a> {
    pub(super) outcome: JobOutcome,
    pub(super) reason: &'a str,
    pub(super) message: String,
}

impl<'a> JobVerdict<'a> {
    /// `None` while the Job goes on.
    pub(super) fn decide(progress: &JobProgress<'a>, now: Timestamp) -> Option<Self> {
        stored_verdict(progress.job)
            .or_else(|| find_failure(progress, now))
            .or_else(|| find_success(progress))
    }

    /// The condition that announces the verdict while pods still run.
    pub(super) fn interim_condition(&self) -> NewCondition<'a> {
        let kind = self.outcome.interim_type();
        NewCondition { kind, status: True, reason: self.reason, message: self.message.clone() }
    }

    pub(super) fn final_condition(&self) -> NewCondition<'a> {
        let kind = if self.outcome == JobOutcome::Success { "Complete" } else { "Failed" };
        NewCondition { kind, ..self.interim_condition() }
    }
}

/// When the Job fails for having run too long.
pub(super) fn deadline(job: &Object) -> Option<Timestamp> {
    if spec::SUSPEND.get(job) {
        return None;
    }
    add_seconds(status::START_TIME.find(job), spec::ACTIVE_DEADLINE_SECONDS.find(job))
}

fn stored_verdict(job: &Object) -> Option<JobVerdict<'_>> {
    [JobOutcome::Success, JobOutcome::Failure].into_iter().find_map(|outcome| {
        let entry = condition::find_with(job, outcome.interim_type(), True)?;
        let reason = condition::REASON.get(entry);
        let message = condition::MESSAGE.get(entry).to_owned();
        Some(JobVerdict { outcome, reason, message })
    })
}

fn find_failure<'a>(progress: &JobProgress<'a>, now: Timestamp) -> Option<JobVerdict<'a>> {
    let job = progress.job;
    let failed_indexes = progress.failed_indexes.count();
    let fatal = progress.pods.iter().find_map(|pod| match &pod.outcome {
        PodOutcome::Failed(FailureAction::FailJob { message }) if pod.awaits_record => Some(message.as_str()),
        _ => None,
    });
    let (reason, message) = if let Some(message) = fatal {
        ("PodFailurePolicy", message)
    } else if exceeds_backoff_limit(progress) {
        ("BackoffLimitExceeded", "Job has reached the specified backoff limit")
    } else if deadline(job).is_some_and(|deadline| deadline <= now) {
        ("DeadlineExceeded", "Job was active longer than specified deadline")
    } else if spec::MAX_FAILED_INDEXES.find(job).is_some_and(|max| failed_indexes > max) {
        ("MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes")
    } else if failed_indexes > 0 && failed_indexes + progress.succeeded >= spec::COMPLETIONS.get(job) {
        ("FailedIndexes", "Job has failed indexes")
    } else {
        return None;
    };
    Some(JobVerdict { outcome: JobOutcome::Failure, reason, message: message.to_owned() })
}

/// Failed pods and restarts in place are each compared with the limit.
fn exceeds_backoff_limit(progress: &JobProgress<'_>) -> bool {
    let Some(limit) = spec::BACKOFF_LIMIT.find(progress.job) else { return false };
    let statuses = progress.active().flat_map(|pod| pod::regular_container_statuses(pod.object));
    let restarts: i64 = statuses.map(|status| container_status::RESTART_COUNT.get(status)).sum();
    progress.failed > limit
        || (spec::template::spec::RESTART_POLICY.is(progress.job, RestartPolicy::OnFailure)
            && restarts >= limit.max(1))
}

fn find_success<'a>(progress: &JobProgress<'a>) -> Option<JobVerdict<'a>> {
    let job = progress.job;
    let rule = spec::success_policy::RULES.get(job).position(|rule| meets_rule(progress, rule));
    let (reason, message) = if let Some(position) = rule {
        ("SuccessPolicy", format!("Matched rules at index {position}"))
    } else if progress.succeeded >= spec::COMPLETIONS.find(job).unwrap_or(1)
        && progress.active().next().is_none()
    {
        ("CompletionsReached", "Reached expected number of succeeded pods".to_owned())
    } else {
        return None;
    };
    Some(JobVerdict { outcome: JobOutcome::Success, reason, message })
}

fn meets_rule(progress: &JobProgress<'_>, rule: &SuccessPolicyRule) -> bool {
    if !is_indexed(progress.job) || progress.succeeded == 0 {
        return false;
    }
    let needed = success_policy_rule::SUCCEEDED_COUNT.find(rule);
    let Some(text) = success_policy_rule::SUCCEEDED_INDEXES.find(rule) else {
        return needed.is_some_and(|needed| progress.succeeded >= needed);
    };
    let named = IndexSet::from_stored(text, spec::COMPLETIONS.get(progress.job));
    named.count() > 0 && named.count_shared(&progress.completed_indexes) >= needed.unwrap_or(named.count())
}
