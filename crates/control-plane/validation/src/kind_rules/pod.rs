//! Pods.

mod update;

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::object;
use xebec_model::pod::{self, spec, status};
use xebec_model::resources::qos_class;
use xebec_model::well_known::MIRROR_POD;

use super::pod_spec::{self, PodOwner};
use crate::Validation;
use crate::admission::pod_security::APP_ARMOR_PREFIX;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::object_part::ObjectPart;

/// The validation of Pods.
pub(crate) struct Pod;

impl Validation for Pod {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        pod_spec::validate(&FieldRef::in_object(object, pod::SPEC), PodOwner::Pod)
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let node = FieldRef::in_object(object, spec::NODE_NAME);
        let mut errors = pod_spec::pod_resources::validate(object);
        if !node.is_empty() && !spec::SCHEDULING_GATES.get(object).is_empty() {
            errors.push(node.forbidden("cannot be set until all schedulingGates have been cleared"));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = update::validate(new, old);
        errors.extend(validate_fixed_annotations(new, old));
        errors
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = validate_fixed_annotations(new, old);
        // A node computes the class anew, and an earlier release may have stored another.
        if !status::QOS_CLASS.is(new, qos_class(new)) {
            errors.extend(validate_unchanged(new, old, &[status::QOS_CLASS]));
        }
        errors
    }

    fn validate_part_update(&self, part: ObjectPart, new: &Object, old: &Object) -> Vec<FieldError> {
        let is_mirror = old.annotation(MIRROR_POD).is_some();
        let forbidden = |detail: &str| vec![FieldRef::in_object(new, pod::SPEC).forbidden(detail)];
        match part {
            ObjectPart::EphemeralContainers if is_mirror => {
                forbidden("static pods do not support ephemeral containers")
            }
            ObjectPart::Resize if is_mirror => {
                forbidden("static pods cannot be resized: edit the file on the node")
            }
            ObjectPart::EphemeralContainers => pod_spec::ephemeral_containers::validate(new, old),
            ObjectPart::Resize => pod_spec::resize::validate(new, old),
            _ => self.validate_update(new, old),
        }
    }
}

/// Annotations that decide how a pod runs are as fixed as its spec. A node does not run a mirror pod, and
/// Pod Security has admitted the AppArmor profiles.
fn validate_fixed_annotations(new: &Object, old: &Object) -> Vec<FieldError> {
    let keys = new.annotations().chain(old.annotations()).map(|(key, _)| key);
    let fixed: BTreeSet<&str> =
        keys.filter(|key| *key == MIRROR_POD || key.starts_with(APP_ARMOR_PREFIX)).collect();
    let annotations = FieldRef::in_object(new, object::metadata::ANNOTATIONS);
    let changed = fixed.into_iter().filter(|key| new.annotation(key) != old.annotation(key));
    changed
        .map(|key| {
            let what = if key == MIRROR_POD { "the mirror pod annotation" } else { "AppArmor annotations" };
            annotations.key(key).forbidden(&format!("may not add, remove or update {what}"))
        })
        .collect()
}
