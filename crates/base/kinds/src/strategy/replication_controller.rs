//! ReplicationControllers, the predecessor of ReplicaSets.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::replication_controller::spec;

use super::pod_template;
use super::replica_set::ReplicaSet;
use crate::resource::{Column, Strategy};

/// The strategy of ReplicationControllers.
pub(crate) struct ReplicationController;

impl Strategy for ReplicationController {
    fn default_fields(&self, object: &mut Object) {
        spec::REPLICAS.set_default(object, 1);
        if spec::SELECTOR.get(object).is_empty()
            && let Some(labels) = spec::template::metadata::LABELS.json(object).cloned()
        {
            spec::SELECTOR.set(object, labels);
        }
        pod_template::default_fields(object, spec::TEMPLATE);
        pod_template::default_own_labels(object);
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        ReplicaSet.selectable_field(object, field)
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        // Only the last column differs from a ReplicaSet's: this selector is a plain map.
        let mut columns = ReplicaSet.columns(object, now);
        columns.pop();
        let selector = LabelSelector::from_pairs(spec::SELECTOR.get(object));
        columns.push(Column::wide("SELECTOR", selector.to_string()));
        columns
    }
}
