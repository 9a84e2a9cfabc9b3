//! DaemonSets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::daemon_set::spec::{self, update_strategy};
use xebec_model::{DaemonSetUpdateType, RollingUpdateDaemonSet, rolling_update_daemon_set};

use super::pod_template::{self, is_zero, validate_count_or_percent};
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of DaemonSets.
pub(crate) struct DaemonSet;

impl Validation for DaemonSet {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, spec::MIN_READY_SECONDS).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::REVISION_HISTORY_LIMIT).validate_not_negative(&mut errors);
        FieldRef::in_object(object, update_strategy::TYPE).require_choice(&mut errors);
        if update_strategy::TYPE.is(object, DaemonSetUpdateType::RollingUpdate) {
            validate_rolling_update(
                &FieldRef::in_object(object, update_strategy::ROLLING_UPDATE),
                &mut errors,
            );
        }
        errors.extend(pod_template::validate_workload(object));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }
}

fn validate_rolling_update(rolling: &FieldRef<'_, RollingUpdateDaemonSet>, errors: &mut Vec<FieldError>) {
    let unavailable = rolling.at(rolling_update_daemon_set::MAX_UNAVAILABLE);
    let surge = rolling.at(rolling_update_daemon_set::MAX_SURGE);
    validate_count_or_percent(&unavailable, errors);
    validate_count_or_percent(&surge, errors);
    pod_template::validate_at_most_all(&unavailable, errors);
    pod_template::validate_at_most_all(&surge, errors);
    if is_zero(&unavailable) && is_zero(&surge) {
        errors.push(unavailable.required("cannot be 0 when maxSurge is 0"));
    } else if !is_zero(&unavailable) && !is_zero(&surge) {
        errors.push(surge.invalid("may not be set when maxUnavailable is non-zero"));
    }
}
