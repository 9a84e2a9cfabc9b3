//! ReplicaSets.

use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::replica_set::{spec, status};

use super::pod_template::{self, wide_cells};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of ReplicaSets.
pub(crate) struct ReplicaSet;

impl Strategy for ReplicaSet {
    fn default_fields(&self, object: &mut Object) {
        spec::REPLICAS.set_default(object, 1);
        pod_template::default_fields(object, spec::TEMPLATE);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::of(object, spec::REPLICAS).validate_not_negative(&mut errors);
        FieldRef::of(object, spec::MIN_READY_SECONDS).validate_not_negative(&mut errors);
        errors.extend(pod_template::validate_workload(object));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "status.replicas").then(|| status::REPLICAS.get(object).to_string())
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("DESIRED"),
                Column::new("CURRENT"),
                Column::new("READY"),
                Column::wide("CONTAINERS"),
                Column::wide("IMAGES"),
                Column::wide("SELECTOR"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let counts = [spec::REPLICAS, status::REPLICAS, status::READY_REPLICAS];
        let counts = counts.map(|field| field.get(object).to_string());
        counts.into_iter().chain(wide_cells(object)).collect()
    }
}
