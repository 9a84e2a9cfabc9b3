//! DaemonSets.

use serde_json::json;
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use super::defaults::{set_default, spec};
use super::pod_template::{self, is_zero, number, validate_count_or_percent, wide_cells};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of DaemonSets.
pub(crate) struct DaemonSet;

impl Strategy for DaemonSet {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "revisionHistoryLimit", 10);
        let parameters = [("maxUnavailable", json!(1)), ("maxSurge", json!(0))];
        pod_template::default_update(spec, "updateStrategy", &parameters);
        pod_template::default_fields(spec);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        spec.key("minReadySeconds").validate_not_negative(&mut errors);
        spec.key("revisionHistoryLimit").validate_not_negative(&mut errors);
        let strategy = spec.key("updateStrategy");
        strategy.key("type").require_one_of(&["OnDelete", "RollingUpdate"], &mut errors);
        if strategy.text_of("type") == "RollingUpdate" {
            validate_rolling_update(&strategy.key("rollingUpdate"), &mut errors);
        }
        errors.extend(pod_template::validate_workload(&spec));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("DESIRED"),
                Column::new("CURRENT"),
                Column::new("READY"),
                Column::new("UP-TO-DATE"),
                Column::new("AVAILABLE"),
                Column::new("NODE SELECTOR"),
                Column::wide("CONTAINERS"),
                Column::wide("IMAGES"),
                Column::wide("SELECTOR"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let counts = [
            "desiredNumberScheduled",
            "currentNumberScheduled",
            "numberReady",
            "updatedNumberScheduled",
            "numberAvailable",
        ];
        let counts = counts.map(|field| number(object, &["status", field]).to_string());
        let nodes = LabelSelector::from_pairs(object.text_map(&["spec", "template", "spec", "nodeSelector"]));
        let nodes = if nodes.is_empty() { "<none>".to_owned() } else { nodes.to_string() };
        counts.into_iter().chain([nodes]).chain(wide_cells(object)).collect()
    }
}

fn validate_rolling_update(rolling: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (unavailable, surge) = (rolling.key("maxUnavailable"), rolling.key("maxSurge"));
    validate_count_or_percent(&unavailable, errors);
    validate_count_or_percent(&surge, errors);
    if is_zero(&unavailable) && is_zero(&surge) {
        errors.push(unavailable.required("cannot be 0 when maxSurge is 0"));
    } else if !is_zero(&unavailable) && !is_zero(&surge) {
        errors.push(surge.invalid("may not be set when maxUnavailable is non-zero"));
    }
}
