//! Pods.

mod columns;
mod update;

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::{self, spec, status};
use xebec_model::resources::qos_class;
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{ConditionStatus, PodPhase, object, owner_reference, pod_ip, stateful_set};

use super::defaults::keep_if_omitted;
use super::pod_spec::{self, PodOwner};
use crate::admission::pod_security::APP_ARMOR_PREFIX;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::object_part::ObjectPart;
use crate::resource::{Column, Strategy};

/// The strategy of Pods.
pub(crate) struct Pod;

impl Strategy for Pod {
    fn prepare_create(&self, object: &mut Object) {
        pod::STATUS.set(object, json!({"phase": PodPhase::Pending, "qosClass": qos_class(object)}));
        if !spec::SCHEDULING_GATES.get(object).is_empty() {
            // Nothing else sets a condition while the pod has scheduling gates.
            let gated = json!({
                "type": "PodScheduled", "status": ConditionStatus::False, "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
                "lastTransitionTime": object::metadata::CREATION_TIMESTAMP.json(object),
            });
            status::CONDITIONS.push(object, gated);
        }
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        update::restore_omitted_fields(new, old);
    }

    fn default_fields(&self, object: &mut Object) {
        let spec = pod::SPEC.ensure(object);
        pod_spec::default_pod_fields(spec);
        pod_spec::default_fields(spec);
        if spec::TERMINATION_GRACE_PERIOD_SECONDS.get(object) < 0 {
            spec::TERMINATION_GRACE_PERIOD_SECONDS.set(object, 1);
        }
        sync_addresses(object);
    }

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

    fn prepare_status(&self, new: &mut Object, old: &Object, _now: Timestamp) {
        keep_if_omitted(new, old, status::QOS_CLASS);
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

    fn default_grace_seconds(&self, object: &Object) -> Option<u32> {
        let seconds = spec::TERMINATION_GRACE_PERIOD_SECONDS.find(object)?;
        // Without a grace period the name is free at once, and a StatefulSet would start a second pod of this
        // identity while the first still runs.
        let mut owners = object::metadata::OWNER_REFERENCES.get(object);
        if seconds == 0 && owners.any(|owner| owner_reference::KIND.get(owner) == stateful_set::KIND.name) {
            return Some(1);
        }
        // A negative grace period is treated as 1 second, as in Kubernetes.
        Some(if seconds < 0 { 1 } else { u32::try_from(seconds).unwrap_or(u32::MAX) })
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        let text = match field {
            "spec.hostNetwork" => return Some(pod::is_host_network(object).to_string()),
            "spec.nodeName" | "spec.host" => spec::NODE_NAME.get(object),
            "spec.restartPolicy" => spec::RESTART_POLICY.text(object),
            "spec.schedulerName" => spec::SCHEDULER_NAME.get(object),
            "spec.serviceAccountName" => spec::SERVICE_ACCOUNT_NAME.get(object),
            "status.phase" => status::PHASE.text(object),
            "status.podIP" => status::POD_IP.get(object),
            "status.nominatedNodeName" => status::NOMINATED_NODE_NAME.get(object),
            _ => return None,
        };
        Some(text.to_owned())
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        columns::of_pod(object, now)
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

/// Keeps `podIP` equal to the first of `podIPs`. If they differ, `podIP` is from a client that knows only that.
fn sync_addresses(pod: &mut Object) {
    let first = status::POD_IPS.get(pod).next().map(|entry| pod_ip::IP.get(entry));
    match (status::POD_IP.non_empty(pod), first) {
        (Some(address), first) if first != Some(address) => {
            status::POD_IPS.set(pod, json!([{"ip": address}]))
        }
        (None, Some(first)) => status::POD_IP.set(pod, first.to_owned()),
        _ => {}
    }
}
