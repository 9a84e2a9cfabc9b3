//! StorageVersionMigrations. Each names one resource, which cannot change.

use xebec_apimachinery::object::Object;
use xebec_model::{group_resource, storage_version_migration as migration, storage_version_migration_spec};

use super::cell_format::{true_condition, with_group};
use super::defaults::set_empty_status;
use crate::resource::{Column, Strategy};

/// The strategy of StorageVersionMigrations.
pub(crate) struct StorageVersionMigration;

impl Strategy for StorageVersionMigration {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        let spec = migration::SPEC.ensure(object);
        if let Some(resource) = storage_version_migration_spec::RESOURCE.find_mut(spec) {
            group_resource::GROUP.set_default(resource, "");
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let resource = migration::spec::RESOURCE.get(object);
        vec![
            Column::new("NAME", object.name()),
            Column::new(
                "RESOURCE",
                with_group(group_resource::RESOURCE.get(resource), group_resource::GROUP.get(resource)),
            ),
            Column::new(
                "STATUS",
                true_condition(object, ["Succeeded", "Failed", "Running"]).unwrap_or("Unknown"),
            ),
        ]
    }
}
