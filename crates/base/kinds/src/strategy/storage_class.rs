//! StorageClasses.

use xebec_apimachinery::object::Object;
use xebec_model::storage::is_default_class;
use xebec_model::{ReclaimPolicy, VolumeBindingMode, storage_class};

use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of StorageClasses.
pub(crate) struct StorageClass;

impl Strategy for StorageClass {
    fn default_fields(&self, object: &mut Object) {
        storage_class::RECLAIM_POLICY.set_default(object, ReclaimPolicy::Delete);
        storage_class::VOLUME_BINDING_MODE.set_default(object, VolumeBindingMode::Immediate);
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let mark = if is_default_class(object) { " (default)" } else { "" };
        let allows_expansion = storage_class::ALLOW_VOLUME_EXPANSION.get(object);
        vec![
            Column::new("NAME", format!("{}{mark}", object.name())),
            Column::new("PROVISIONER", storage_class::PROVISIONER.get(object)),
            Column::new("RECLAIMPOLICY", storage_class::RECLAIM_POLICY.text(object)),
            Column::new("VOLUMEBINDINGMODE", storage_class::VOLUME_BINDING_MODE.text(object)),
            Column::new("ALLOWVOLUMEEXPANSION", allows_expansion.to_string()),
            Column::new("AGE", age(object, now)),
        ]
    }
}
