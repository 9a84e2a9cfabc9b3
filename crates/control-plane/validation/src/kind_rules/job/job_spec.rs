//! The rules that the spec of a Job and that of a CronJob's template share.

use xebec_apimachinery::error::FieldError;
use xebec_model::{CompletionMode, JobSpec, job_spec};

use super::outcome_policies;
use crate::field_ref::FieldRef;
use crate::kind_rules::ingress_class::validate_controller;
use crate::kind_rules::pod_spec::PodOwner;
use crate::kind_rules::pod_template;

const MAX_MANAGED_BY_BYTES: usize = 63;
/// This limit and the next bound the lists of indexes in the status.
const MAX_INDEXES: i64 = 100_000;
/// For Jobs with more completions than [`MAX_INDEXES`] whose indexes can fail.
const MAX_INDEXES_OF_LARGE_JOB: i64 = 10_000;

/// Validates all fields except the selector.
pub(in crate::kind_rules) fn validate(spec: &FieldRef<'_, JobSpec>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in [
        job_spec::PARALLELISM,
        job_spec::COMPLETIONS,
        job_spec::ACTIVE_DEADLINE_SECONDS,
        job_spec::BACKOFF_LIMIT,
        job_spec::TTL_SECONDS_AFTER_FINISHED,
        job_spec::BACKOFF_LIMIT_PER_INDEX,
        job_spec::MAX_FAILED_INDEXES,
    ] {
        spec.at(field).validate_not_negative(&mut errors);
    }
    if let Some(controller) = spec.find(job_spec::MANAGED_BY) {
        validate_controller(&controller, MAX_MANAGED_BY_BYTES, &mut errors);
    }
    spec.at(job_spec::COMPLETION_MODE).validate_one_of(&["NonIndexed", "Indexed"], &mut errors);
    if job_spec::COMPLETION_MODE.is(spec.part(), CompletionMode::Indexed) {
        validate_indexed(spec, &mut errors);
        outcome_policies::validate_success_policy(spec, &mut errors);
    } else {
        let fields = [
            job_spec::BACKOFF_LIMIT_PER_INDEX.untyped(),
            job_spec::MAX_FAILED_INDEXES.untyped(),
            job_spec::SUCCESS_POLICY.untyped(),
        ];
        for field in fields.into_iter().filter_map(|field| spec.find(field)) {
            errors.push(field.invalid("requires indexed completion mode"));
        }
    }
    if spec.has(job_spec::POD_FAILURE_POLICY) {
        outcome_policies::validate_failure_policy(spec, &mut errors);
    } else {
        spec.at(job_spec::POD_REPLACEMENT_POLICY).validate_choice(&mut errors);
    }
    errors.extend(pod_template::validate(&spec.at(job_spec::TEMPLATE), PodOwner::Job));
    errors
}

fn validate_indexed(spec: &FieldRef<'_, JobSpec>, errors: &mut Vec<FieldError>) {
    let Some(completions) = spec.at(job_spec::COMPLETIONS).int() else {
        return errors.push(spec.at(job_spec::COMPLETIONS).required("when completion mode is Indexed"));
    };
    let per_index = spec.at(job_spec::BACKOFF_LIMIT_PER_INDEX);
    let max_failed = spec.at(job_spec::MAX_FAILED_INDEXES);
    if max_failed.is_set() && !per_index.is_set() {
        errors.push(per_index.required("when maxFailedIndexes is specified"));
    }
    if max_failed.int() > Some(completions) {
        errors.push(max_failed.invalid("must be less than or equal to completions"));
    }
    let is_large = completions > MAX_INDEXES && per_index.is_set();
    if is_large && !max_failed.is_set() {
        errors
            .push(max_failed.required(&format!("must be specified when completions is above {MAX_INDEXES}")));
    }
    let (max, case) = if is_large {
        (
            MAX_INDEXES_OF_LARGE_JOB,
            format!("completions are above {MAX_INDEXES} and used with backoff limit per index"),
        )
    } else {
        (MAX_INDEXES, "completion mode is Indexed".to_owned())
    };
    for field in [spec.at(job_spec::PARALLELISM), max_failed].iter().filter(|field| field.int() > Some(max)) {
        errors.push(field.invalid(&format!("must be less than or equal to {max} when {case}")));
    }
}
