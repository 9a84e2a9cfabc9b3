//! The kinds through which CSI drivers and the cluster talk.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::csi_driver::spec as driver;
use xebec_model::{
    csi_driver, csi_driver_spec, csi_node, csi_node_driver, csi_storage_capacity, csi_token_request,
    volume_attachment, volume_attachment_source, volume_attachment_spec as attachment,
    volume_attributes_class,
};

use super::pod_template::validate_label_selector;
use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

const MAX_DRIVER_NAME_BYTES: usize = 63;

/// The name of a driver: a short domain name, in which case does not matter.
pub(super) fn driver_name(text: &str) -> RuleResult {
    if text.len() > MAX_DRIVER_NAME_BYTES {
        return Err(format!("must be no more than {MAX_DRIVER_NAME_BYTES} characters"));
    }
    name::dns_subdomain(&text.to_ascii_lowercase())
}

/// The validation of CSIDrivers.
pub(crate) struct CsiDriver;

impl Validation for CsiDriver {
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
}

/// The validation of CSINodes.
pub(crate) struct CsiNode;

impl Validation for CsiNode {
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
}

/// The validation of CSIStorageCapacities.
pub(crate) struct CsiStorageCapacity;

impl Validation for CsiStorageCapacity {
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
}

/// The validation of VolumeAttachments.
pub(crate) struct VolumeAttachment;

impl Validation for VolumeAttachment {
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
}

/// The validation of VolumeAttributesClasses.
pub(crate) struct VolumeAttributesClass;

impl Validation for VolumeAttributesClass {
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
}
