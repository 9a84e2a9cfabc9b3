//! PodDisruptionBudgets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::pod_disruption_budget::AMOUNTS;
use xebec_model::{pod_disruption_budget as budget, pod_disruption_budget_spec as spec};

use super::pod_template::{validate_at_most_all, validate_count_or_percent, validate_label_selector};
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of PodDisruptionBudgets.
pub(crate) struct PodDisruptionBudget;

impl Validation for PodDisruptionBudget {
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, budget::SPEC);
        let mut errors = Vec::new();
        if AMOUNTS.iter().all(|field| field.is_set(spec.part())) {
            errors.push(spec.invalid("minAvailable and maxUnavailable cannot be both set"));
        }
        for field in AMOUNTS {
            let amount = spec.at(field);
            validate_count_or_percent(&amount, &mut errors);
            validate_at_most_all(&amount, &mut errors);
        }
        validate_label_selector(&spec.at(spec::SELECTOR), &mut errors);
        spec.at(spec::UNHEALTHY_POD_EVICTION_POLICY).validate_choice(&mut errors);
        errors
    }
}
