//! The kinds through which CSI drivers and the cluster talk.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::csi_driver::spec as driver;
use xebec_model::storage::ATTRIBUTES_CLASS_PROTECTION;
use xebec_model::{
    csi_driver, csi_driver_spec, csi_node, csi_node_driver, csi_storage_capacity, csi_token_request, object,
    volume_attachment, volume_attachment_source, volume_attachment_spec as attachment,
    volume_attributes_class,
};

use super::cell_format::{cell, name_and_creation_time, or_none};
use super::persistent_volume::add_finalizer;
use super::pod_template::validate_label_selector;
use super::volume_source;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::resource::{Column, Strategy};

const MAX_DRIVER_NAME_BYTES: usize = 63;

/// The name of a driver: a short domain name, in which case does not matter.
pub(super) fn driver_name(text: &str) -> RuleResult {
    if text.len() > MAX_DRIVER_NAME_BYTES {
        return Err(format!("must be no more than {MAX_DRIVER_NAME_BYTES} characters"));
    }
    name::dns_subdomain(&text.to_ascii_lowercase())
}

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

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, csi_driver::SPEC);
        let mut errors = Vec::new();
        spec.at(csi_driver_spec::FS_GROUP_POLICY)
            .validate_one_of(&["File", "None", "ReadWriteOnceWithFSType"], &mut errors);
        for mode in spec.items(csi_driver_spec::VOLUME_LIFECYCLE_MODES) {
            mode.require_one_of(&["Ephemeral", "Persistent"], &mut errors);
        }
        let mut audiences = BTreeSet::new();
        for request in spec.items(csi_driver_spec::TOKEN_REQUESTS) {
            request.at(csi_token_request::AUDIENCE).reject_duplicate(&mut audiences, &mut errors);
            request.at(csi_token_request::EXPIRATION_SECONDS).validate_at_least(600, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let fields = [driver::ATTACH_REQUIRED.untyped(), driver::VOLUME_LIFECYCLE_MODES.untyped()];
        validate_unchanged(new, old, &fields)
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
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut names = BTreeSet::new();
        let mut errors = Vec::new();
        for driver in FieldRef::in_object(object, csi_node::spec::DRIVERS).elements() {
            let name = driver.at(csi_node_driver::NAME);
            name.require(driver_name, &mut errors);
            name.reject_duplicate(&mut names, &mut errors);
            driver.at(csi_node_driver::NODE_ID).require_value(&mut errors);
            driver.at(csi_node_driver::allocatable::COUNT).validate_not_negative(&mut errors);
            for key in driver.items(csi_node_driver::TOPOLOGY_KEYS) {
                key.require(name::qualified, &mut errors);
            }
        }
        errors
    }

    /// Of a driver's entry only the limit may change.
    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let stored: BTreeMap<_, _> = csi_node::spec::DRIVERS
            .get(old)
            .map(|driver| (csi_node_driver::NAME.get(driver), driver))
            .collect();
        let mut errors = Vec::new();
        for driver in FieldRef::in_object(new, csi_node::spec::DRIVERS).elements() {
            let Some(before) = stored.get(driver.get(csi_node_driver::NAME)) else { continue };
            let is_same = driver.get(csi_node_driver::NODE_ID) == csi_node_driver::NODE_ID.get(before)
                && driver.get(csi_node_driver::TOPOLOGY_KEYS).eq(csi_node_driver::TOPOLOGY_KEYS.get(before));
            if !is_same {
                errors.push(driver.forbidden(
                    "nodeID and topologyKeys are immutable: remove the driver, then add it again",
                ));
            }
        }
        errors
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DRIVERS", csi_node::spec::DRIVERS.get(object).len().to_string())]
    }
}

/// The strategy of CSIStorageCapacities.
pub(crate) struct CsiStorageCapacity;

impl Strategy for CsiStorageCapacity {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, csi_storage_capacity::STORAGE_CLASS_NAME)
            .require(name::dns_subdomain, &mut errors);
        validate_label_selector(
            &FieldRef::in_object(object, csi_storage_capacity::NODE_TOPOLOGY),
            &mut errors,
        );
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let fields = [
            csi_storage_capacity::NODE_TOPOLOGY.untyped(),
            csi_storage_capacity::STORAGE_CLASS_NAME.untyped(),
        ];
        validate_unchanged(new, old, &fields)
    }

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

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, volume_attachment::SPEC);
        let mut errors = Vec::new();
        spec.at(attachment::ATTACHER).require(driver_name, &mut errors);
        spec.at(attachment::NODE_NAME).require(name::dns_subdomain, &mut errors);
        let source = spec.at(attachment::SOURCE);
        if source.at(volume_attachment_source::PERSISTENT_VOLUME_NAME).is_empty()
            == source.at(volume_attachment_source::INLINE_VOLUME_SPEC).is_empty()
        {
            errors.push(
                source.required("must specify exactly one of inlineVolumeSpec and persistentVolumeName"),
            );
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[volume_attachment::SPEC])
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

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, volume_attributes_class::DRIVER_NAME)
            .require(|text| name::qualified(&text.to_lowercase()), &mut errors);
        let parameters = FieldRef::in_object(object, volume_attributes_class::PARAMETERS);
        parameters.require_value_with("must contain at least one key/value pair", &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let fields =
            [volume_attributes_class::DRIVER_NAME.untyped(), volume_attributes_class::PARAMETERS.untyped()];
        validate_unchanged(new, old, &fields)
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DRIVERNAME", or_none(volume_attributes_class::DRIVER_NAME.get(object)))]
    }
}
