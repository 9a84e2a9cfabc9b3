//! ReplicaSets.

use xebec_apimachinery::object::Object;
use xebec_model::replica_set::{spec, status};

use super::pod_template::{self, wide_columns};
use crate::resource::{Column, Strategy};

/// The strategy of ReplicaSets.
pub(crate) struct ReplicaSet;

impl Strategy for ReplicaSet {
    fn default_fields(&self, object: &mut Object) {
        spec::REPLICAS.set_default(object, 1);
        pod_template::default_fields(object, spec::TEMPLATE);
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "status.replicas").then(|| status::REPLICAS.get(object).to_string())
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let mut columns = vec![
            Column::new("DESIRED", spec::REPLICAS.get(object).to_string()),
            Column::new("CURRENT", status::REPLICAS.get(object).to_string()),
            Column::new("READY", status::READY_REPLICAS.get(object).to_string()),
        ];
        columns.extend(wide_columns(object));
        columns
    }
}
