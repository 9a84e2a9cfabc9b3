//! PodDisruptionBudgets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, IntOrText};
use xebec_model::{
    PodDisruptionBudgetSpec, pod_disruption_budget as budget, pod_disruption_budget_spec as spec,
};

use super::pod_template::{validate_at_most_all, validate_count_or_percent, validate_label_selector};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const AMOUNTS: [Field<PodDisruptionBudgetSpec, IntOrText>; 2] = [spec::MIN_AVAILABLE, spec::MAX_UNAVAILABLE];

/// The strategy of PodDisruptionBudgets.
pub(crate) struct PodDisruptionBudget;

impl Strategy for PodDisruptionBudget {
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

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let spec = budget::SPEC.get(object);
        let [min_available, max_unavailable] = AMOUNTS
            .map(|field| field.find(spec).map_or_else(|| "N/A".to_owned(), |amount| amount.to_string()));
        vec![
            Column::new("MIN AVAILABLE", min_available),
            Column::new("MAX UNAVAILABLE", max_unavailable),
            Column::new("ALLOWED DISRUPTIONS", budget::status::DISRUPTIONS_ALLOWED.get(object).to_string()),
        ]
    }
}
