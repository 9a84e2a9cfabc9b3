//! DaemonSets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::daemon_set::spec::{self, update_strategy};
use xebec_model::daemon_set::status;
use xebec_model::{DaemonSetUpdateType, RollingUpdateDaemonSet, rolling_update_daemon_set};

use super::cell_format::or_none;
use super::pod_template::{self, is_zero, validate_count_or_percent, wide_columns};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of DaemonSets.
pub(crate) struct DaemonSet;

impl Strategy for DaemonSet {
    fn default_fields(&self, object: &mut Object) {
        spec::REVISION_HISTORY_LIMIT.set_default(object, 10);
        update_strategy::TYPE.set_default(object, DaemonSetUpdateType::RollingUpdate);
        if update_strategy::TYPE.is(object, DaemonSetUpdateType::RollingUpdate) {
            update_strategy::rolling_update::MAX_UNAVAILABLE.set_default(object, 1);
        }
        if update_strategy::ROLLING_UPDATE.is_set(object) {
            update_strategy::rolling_update::MAX_UNAVAILABLE.set_default(object, 0);
            update_strategy::rolling_update::MAX_SURGE.set_default(object, 0);
        }
        pod_template::default_fields(object, spec::TEMPLATE);
    }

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

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let nodes = LabelSelector::from_pairs(spec::template::spec::NODE_SELECTOR.get(object));
        let mut columns = vec![
            Column::new("DESIRED", status::DESIRED_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("CURRENT", status::CURRENT_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("READY", status::NUMBER_READY.get(object).to_string()),
            Column::new("UP-TO-DATE", status::UPDATED_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("AVAILABLE", status::NUMBER_AVAILABLE.get(object).to_string()),
            Column::new("NODE SELECTOR", or_none(&nodes.to_string())),
        ];
        columns.extend(wide_columns(object));
        columns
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
