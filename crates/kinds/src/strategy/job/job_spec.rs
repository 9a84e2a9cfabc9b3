//! Validates the spec of a Job or of a CronJob's template, except for the selector.

use xebec_api::error::FieldError;

use super::outcome_policies;
use crate::field_ref::FieldRef;
use crate::strategy::ingress_class::validate_controller;
use crate::strategy::pod_spec::PodOwner;
use crate::strategy::pod_template;

const MAX_MANAGED_BY_BYTES: usize = 63;
/// This limit and the next bound the lists of indexes in the status.
const MAX_INDEXES: i64 = 100_000;
/// For Jobs with more completions than [`MAX_INDEXES`] whose indexes can fail.
const MAX_INDEXES_OF_LARGE_JOB: i64 = 10_000;

pub(in crate::strategy) fn validate(spec: &FieldRef<'_>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ] {
        spec.key(field).validate_not_negative(&mut errors);
    }
    if spec.key("managedBy").is_set() {
        validate_controller(&spec.key("managedBy"), MAX_MANAGED_BY_BYTES, &mut errors);
    }
    spec.key("completionMode").validate_one_of(&["NonIndexed", "Indexed"], &mut errors);
    if spec.text_of("completionMode") == "Indexed" {
        validate_indexed(spec, &mut errors);
        outcome_policies::validate_success_policy(spec, &mut errors);
    } else {
        let fields = ["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"].map(|name| spec.key(name));
        errors.extend(
            fields
                .iter()
                .filter(|field| field.is_set())
                .map(|field| field.invalid("requires indexed completion mode")),
        );
    }
    if spec.key("podFailurePolicy").is_set() {
        outcome_policies::validate_failure_policy(spec, &mut errors);
    } else {
        spec.key("podReplacementPolicy").validate_one_of(&["Failed", "TerminatingOrFailed"], &mut errors);
    }
    errors.extend(pod_template::validate(&spec.key("template"), PodOwner::Job));
    errors
}

fn validate_indexed(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let Some(completions) = spec.key("completions").int() else {
        return errors.push(spec.key("completions").required("when completion mode is Indexed"));
    };
    let (per_index, max_failed) = (spec.key("backoffLimitPerIndex"), spec.key("maxFailedIndexes"));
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
    for field in [spec.key("parallelism"), max_failed].iter().filter(|field| field.int() > Some(max)) {
        errors.push(field.invalid(&format!("must be less than or equal to {max} when {case}")));
    }
}
