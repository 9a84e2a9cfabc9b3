//! PodDisruptionBudgets.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, IntOrText};
use xebec_model::{
    PodDisruptionBudgetSpec, pod_disruption_budget as budget, pod_disruption_budget_spec as spec,
};

use crate::resource::{Column, Strategy};

/// The two ways to state a budget.
pub const AMOUNTS: [Field<PodDisruptionBudgetSpec, IntOrText>; 2] =
    [spec::MIN_AVAILABLE, spec::MAX_UNAVAILABLE];

/// The strategy of PodDisruptionBudgets.
pub(crate) struct PodDisruptionBudget;

impl Strategy for PodDisruptionBudget {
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
