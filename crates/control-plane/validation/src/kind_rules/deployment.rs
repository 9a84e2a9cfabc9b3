//! Deployments.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::deployment::spec;
use xebec_model::{DeploymentStrategy, DeploymentUpdateType, deployment_strategy, rolling_update_deployment};

use super::pod_template::{self, is_zero, validate_count_or_percent};
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of Deployments.
pub(crate) struct Deployment;

impl Validation for Deployment {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for field in [
            spec::REPLICAS,
            spec::MIN_READY_SECONDS,
            spec::REVISION_HISTORY_LIMIT,
            spec::PROGRESS_DEADLINE_SECONDS,
        ] {
            FieldRef::in_object(object, field).validate_not_negative(&mut errors);
        }
        let deadline = FieldRef::in_object(object, spec::PROGRESS_DEADLINE_SECONDS);
        if deadline.int().is_some_and(|deadline| deadline <= spec::MIN_READY_SECONDS.get(object)) {
            errors.push(deadline.invalid("must be greater than minReadySeconds"));
        }
        validate_update_strategy(&FieldRef::in_object(object, spec::STRATEGY), &mut errors);
        pod_template::validate_sleep_after(object, &mut errors);
        errors.extend(pod_template::validate_workload(object));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }
}

fn validate_update_strategy(strategy: &FieldRef<'_, DeploymentStrategy>, errors: &mut Vec<FieldError>) {
    strategy.at(deployment_strategy::TYPE).require_choice(errors);
    let rolling = strategy.at(deployment_strategy::ROLLING_UPDATE);
    if deployment_strategy::TYPE.is(strategy.part(), DeploymentUpdateType::Recreate) {
        if rolling.is_set() {
            let why = "may not be specified when strategy `type` is 'Recreate'";
            errors.push(rolling.forbidden(why));
        }
        return;
    }
    let unavailable = rolling.at(rolling_update_deployment::MAX_UNAVAILABLE);
    let surge = rolling.at(rolling_update_deployment::MAX_SURGE);
    validate_count_or_percent(&unavailable, errors);
    validate_count_or_percent(&surge, errors);
    if is_zero(&unavailable) && is_zero(&surge) {
        errors.push(unavailable.invalid("may not be 0 when `maxSurge` is 0"));
    }
    pod_template::validate_at_most_all(&unavailable, errors);
}
