//! The kinds through which CSI drivers and the cluster talk.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::csi_driver::spec as driver;
use xebec_model::storage::ATTRIBUTES_CLASS_PROTECTION;
use xebec_model::{csi_node, csi_token_request, object, volume_attachment, volume_attributes_class};

use super::cell_format::{cell, name_and_creation_time, or_none};
use super::persistent_volume::add_finalizer;
use super::volume_source;
use crate::resource::{Column, Strategy};

/// The strategy of CSIDrivers.
pub(crate) struct CsiDriver;

impl Strategy for CsiDriver {
    /// As in Kubernetes, it counts from 0.
    fn prepare_create(&self, object: &mut Object) {
        object::metadata::GENERATION.remove(object);
    }

    fn default_fields(&self, object: &mut Object) {
        driver::ATTACH_REQUIRED.set_default(object, true);
        driver::FS_GROUP_POLICY.set_default(object, "ReadWriteOnceWithFSType");
        if driver::VOLUME_LIFECYCLE_MODES.get(object).is_empty() {
            driver::VOLUME_LIFECYCLE_MODES.set(object, ["Persistent"]);
        }
        for field in [
            driver::POD_INFO_ON_MOUNT,
            driver::STORAGE_CAPACITY,
            driver::REQUIRES_REPUBLISH,
            driver::SE_LINUX_MOUNT,
            driver::PREVENT_POD_SCHEDULING_IF_MISSING,
        ] {
            field.set_default(object, false);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let audiences: Vec<_> =
            driver::TOKEN_REQUESTS.get(object).map(|it| csi_token_request::AUDIENCE.get(it)).collect();
        vec![
            Column::new("ATTACHREQUIRED", cell(object, driver::ATTACH_REQUIRED)),
            Column::new("PODINFOONMOUNT", cell(object, driver::POD_INFO_ON_MOUNT)),
            Column::new("STORAGECAPACITY", cell(object, driver::STORAGE_CAPACITY)),
            Column::new(
                "TOKENREQUESTS",
                if audiences.is_empty() { "<unset>".to_owned() } else { audiences.join(",") },
            ),
            Column::new("REQUIRESREPUBLISH", cell(object, driver::REQUIRES_REPUBLISH)),
            Column::new("MODES", cell(object, driver::VOLUME_LIFECYCLE_MODES)),
        ]
    }
}

/// The strategy of CSINodes.
pub(crate) struct CsiNode;

impl Strategy for CsiNode {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DRIVERS", csi_node::spec::DRIVERS.get(object).len().to_string())]
    }
}

/// The strategy of CSIStorageCapacities.
pub(crate) struct CsiStorageCapacity;

impl Strategy for CsiStorageCapacity {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        name_and_creation_time(object)
    }
}

/// The strategy of VolumeAttachments.
pub(crate) struct VolumeAttachment;

impl Strategy for VolumeAttachment {
    /// Only the driver says that a volume is attached.
    fn prepare_create(&self, object: &mut Object) {
        volume_attachment::STATUS.set(object, json!({"attached": false}));
    }

    fn default_fields(&self, object: &mut Object) {
        volume_attachment::SPEC.ensure(object);
        volume_source::default_persistent(object, volume_attachment::spec::source::INLINE_VOLUME_SPEC);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![
            Column::new("ATTACHER", or_none(volume_attachment::spec::ATTACHER.get(object))),
            Column::new("PV", or_none(volume_attachment::spec::source::PERSISTENT_VOLUME_NAME.get(object))),
            Column::new("NODE", or_none(volume_attachment::spec::NODE_NAME.get(object))),
            Column::new("ATTACHED", cell(object, volume_attachment::status::ATTACHED)),
        ]
    }
}

/// The strategy of VolumeAttributesClasses.
pub(crate) struct VolumeAttributesClass;

impl Strategy for VolumeAttributesClass {
    fn prepare_create(&self, object: &mut Object) {
        add_finalizer(object, ATTRIBUTES_CLASS_PROTECTION);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DRIVERNAME", or_none(volume_attributes_class::DRIVER_NAME.get(object)))]
    }
}
