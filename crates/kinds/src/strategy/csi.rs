//! The kinds through which CSI drivers and the cluster talk.

use std::collections::BTreeSet;

use serde_json::json;
use xebec_api::error::FieldError;
use xebec_api::name::{self, RuleResult};
use xebec_api::object::Object;
use xebec_model::untyped::storage::ATTRIBUTES_CLASS_PROTECTION;

use super::cell_format::cell;
use super::defaults::{map_mut, set_default, set_default_if_empty, spec};
use super::persistent_volume::add_finalizer;
use super::pod_template::validate_label_selector;
use super::volume_source;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const MAX_DRIVER_NAME_BYTES: usize = 63;

/// The name of a driver: a short domain name, in which case does not matter.
pub(super) fn driver_name(text: &str) -> RuleResult {
    if text.len() > MAX_DRIVER_NAME_BYTES {
        return Err(format!("must be no more than {MAX_DRIVER_NAME_BYTES} characters"));
    }
    name::dns_subdomain(&text.to_ascii_lowercase())
}

/// Errors for the fields at these dotted paths that an update changes.
fn changed_fields(new: &Object, old: &Object, paths: &[&str]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for path in paths {
        let [new, old] = [new, old].map(|object| match path.split_once('.') {
            Some((parent, key)) => FieldRef::field(object, parent).key(key),
            None => FieldRef::field(object, path),
        });
        new.validate_immutable(&old, &mut errors);
    }
    errors
}

/// The strategy of CSIDrivers.
pub(crate) struct CsiDriver;

impl Strategy for CsiDriver {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "attachRequired", true);
        set_default(spec, "fsGroupPolicy", "ReadWriteOnceWithFSType");
        set_default_if_empty(spec, "volumeLifecycleModes", json!(["Persistent"]));
        for field in ["podInfoOnMount", "storageCapacity", "requiresRepublish", "seLinuxMount"] {
            set_default(spec, field, false);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
        spec.key("fsGroupPolicy").validate_one_of(&["File", "None", "ReadWriteOnceWithFSType"], &mut errors);
        for mode in spec.items("volumeLifecycleModes") {
            mode.require_one_of(&["Ephemeral", "Persistent"], &mut errors);
        }
        let mut audiences = BTreeSet::new();
        for request in spec.items("tokenRequests") {
            if !audiences.insert(request.text_of("audience")) {
                errors.push(request.key("audience").duplicate());
            }
            request.key("expirationSeconds").validate_at_least(600, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        changed_fields(new, old, &["spec.attachRequired", "spec.volumeLifecycleModes"])
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("ATTACHREQUIRED"), Column::new("PODINFOONMOUNT"), Column::new("STORAGECAPACITY")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        ["attachRequired", "podInfoOnMount", "storageCapacity"]
            .map(|field| cell(object, &["spec", field]))
            .into()
    }
}

/// The strategy of CSINodes.
pub(crate) struct CsiNode;

impl Strategy for CsiNode {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let (mut names, mut errors) = (BTreeSet::new(), Vec::new());
        for driver in FieldRef::field(object, "spec").items("drivers") {
            driver.key("name").require(driver_name, &mut errors);
            if !names.insert(driver.text_of("name")) {
                errors.push(driver.key("name").duplicate());
            }
            driver.key("nodeID").require(|_| Ok(()), &mut errors);
            driver.key("allocatable").key("count").validate_not_negative(&mut errors);
            driver.items("topologyKeys").iter().for_each(|key| key.require(name::qualified, &mut errors));
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("DRIVERS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![FieldRef::field(object, "spec").items("drivers").len().to_string()]
    }
}

/// The strategy of CSIStorageCapacities.
pub(crate) struct CsiStorageCapacity;

impl Strategy for CsiStorageCapacity {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(object, "storageClassName").require(name::dns_subdomain, &mut errors);
        validate_label_selector(&FieldRef::field(object, "nodeTopology"), &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        changed_fields(new, old, &["nodeTopology", "storageClassName"])
    }
}

/// The strategy of VolumeAttachments.
pub(crate) struct VolumeAttachment;

impl Strategy for VolumeAttachment {
    /// Only the driver says that a volume is attached.
    fn prepare_create(&self, object: &mut Object) {
        object.set(&["status"], json!({"attached": false}));
    }

    fn default_fields(&self, object: &mut Object) {
        let source = spec(object).and_then(|spec| map_mut(spec, "source"));
        if let Some(volume) = source.and_then(|source| map_mut(source, "inlineVolumeSpec")) {
            volume_source::default_fields(volume);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
        spec.key("attacher").require(driver_name, &mut errors);
        spec.key("nodeName").require(name::dns_subdomain, &mut errors);
        let source = spec.key("source");
        if source.key("persistentVolumeName").is_empty() == source.key("inlineVolumeSpec").is_empty() {
            errors.push(
                source.required("must specify exactly one of inlineVolumeSpec and persistentVolumeName"),
            );
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        changed_fields(new, old, &["spec"])
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("ATTACHER"), Column::new("PV"), Column::new("NODE"), Column::new("ATTACHED")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![
            cell(object, &["spec", "attacher"]),
            cell(object, &["spec", "source", "persistentVolumeName"]),
            cell(object, &["spec", "nodeName"]),
            cell(object, &["status", "attached"]),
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
        FieldRef::field(object, "driverName")
            .require(|text| name::qualified(&text.to_lowercase()), &mut errors);
        let parameters = FieldRef::field(object, "parameters");
        if parameters.is_empty() {
            errors.push(parameters.required("must contain at least one key/value pair"));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        changed_fields(new, old, &["driverName", "parameters"])
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("DRIVERNAME")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![cell(object, &["driverName"])]
    }
}
