//! Deployments.

use serde_json::json;
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::defaults::{set_default, spec};
use super::pod_template::{self, is_zero, number, validate_count_or_percent, wide_cells};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of Deployments.
pub(crate) struct Deployment;

impl Strategy for Deployment {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "replicas", 1);
        set_default(spec, "revisionHistoryLimit", 10);
        set_default(spec, "progressDeadlineSeconds", 600);
        let quarter = json!("25%");
        let parameters = [("maxUnavailable", quarter.clone()), ("maxSurge", quarter)];
        pod_template::default_update(spec, "strategy", &parameters);
        pod_template::default_fields(spec);
    }

    fn ruled_out_field(&self, object: &Object) -> Option<&'static [&'static str]> {
        (object.text(&["spec", "strategy", "type"]) == "Recreate").then_some(&[
            "spec",
            "strategy",
            "rollingUpdate",
        ])
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        for field in ["replicas", "minReadySeconds", "revisionHistoryLimit", "progressDeadlineSeconds"] {
            spec.key(field).validate_not_negative(&mut errors);
        }
        let (deadline, ready) = (spec.key("progressDeadlineSeconds"), spec.key("minReadySeconds"));
        if deadline.int().is_some_and(|deadline| deadline <= ready.int().unwrap_or_default()) {
            errors.push(deadline.invalid("must be greater than minReadySeconds"));
        }
        validate_update_strategy(&spec.key("strategy"), &mut errors);
        errors.extend(pod_template::validate_workload(&spec));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("READY"),
                Column::new("UP-TO-DATE"),
                Column::new("AVAILABLE"),
                Column::wide("CONTAINERS"),
                Column::wide("IMAGES"),
                Column::wide("SELECTOR"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let status = |field| number(object, &["status", field]);
        let mut cells = vec![
            format!("{}/{}", status("readyReplicas"), number(object, &["spec", "replicas"])),
            status("updatedReplicas").to_string(),
            status("availableReplicas").to_string(),
        ];
        cells.extend(wide_cells(object));
        cells
    }
}

fn validate_update_strategy(strategy: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    strategy.key("type").require_one_of(&["Recreate", "RollingUpdate"], errors);
    let rolling = strategy.key("rollingUpdate");
    if strategy.text_of("type") == "Recreate" {
        if rolling.is_set() {
            let why = "may not be specified when strategy `type` is 'Recreate'";
            errors.push(rolling.forbidden(why));
        }
        return;
    }
    let (unavailable, surge) = (rolling.key("maxUnavailable"), rolling.key("maxSurge"));
    validate_count_or_percent(&unavailable, errors);
    validate_count_or_percent(&surge, errors);
    if is_zero(&unavailable) && is_zero(&surge) {
        errors.push(unavailable.invalid("may not be 0 when `maxSurge` is 0"));
    }
    pod_template::validate_at_most_all(&unavailable, errors);
}
