//! Pods.

mod columns;
mod update;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::{self, spec, status};
use xebec_model::resources::qos_class;
use xebec_model::{ConditionStatus, PodPhase, object, owner_reference, pod_ip, stateful_set};

use super::defaults::keep_if_omitted;
use super::pod_spec;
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

    fn prepare_status(&self, new: &mut Object, old: &Object, _now: Timestamp) {
        keep_if_omitted(new, old, status::QOS_CLASS);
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
