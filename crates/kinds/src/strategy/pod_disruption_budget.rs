//! PodDisruptionBudgets.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::pod_template::{number, validate_at_most_all, validate_count_or_percent, validate_label_selector};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const AMOUNTS: [&str; 2] = ["minAvailable", "maxUnavailable"];

/// The strategy of PodDisruptionBudgets.
pub(crate) struct PodDisruptionBudget;

impl Strategy for PodDisruptionBudget {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        if AMOUNTS.iter().all(|field| spec.key(field).is_set()) {
            errors.push(spec.invalid("minAvailable and maxUnavailable cannot be both set"));
        }
        for field in AMOUNTS {
            let amount = spec.key(field);
            validate_count_or_percent(&amount, &mut errors);
            validate_at_most_all(&amount, &mut errors);
        }
        validate_label_selector(&spec.key("selector"), &mut errors);
        spec.key("unhealthyPodEvictionPolicy")
            .validate_one_of(&["AlwaysAllow", "IfHealthyBudget"], &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("MIN AVAILABLE"),
                Column::new("MAX UNAVAILABLE"),
                Column::new("ALLOWED DISRUPTIONS"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let amounts = AMOUNTS.map(|field| match object.get(&["spec", field]) {
            None | Some(Value::Null) => "N/A".to_owned(),
            Some(Value::String(text)) => text.clone(),
            Some(number) => number.to_string(),
        });
        let allowed = number(object, &["status", "disruptionsAllowed"]).to_string();
        amounts.into_iter().chain([allowed]).collect()
    }
}
