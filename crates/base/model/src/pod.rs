//! Pods: their phase, their containers and their device claims.

use std::net::IpAddr;

use xebec_apimachinery::object::Object;

use crate::field::{Field, List};
pub use crate::generated::pod::*;
use crate::well_known::SYSTEM_IMAGE_PREFIX;
use crate::{
    Container, ContainerStatus, PodPhase, PodStatus, PodTemplateSpec, RestartPolicy, condition, container,
    container_status, cron_job, object, pod_resource_claim, pod_resource_claim_status, pod_status,
    pod_template, pod_template_spec, workload,
};

/// The built-in PriorityClasses and their values, for components that the cluster or a node depends on.
/// They have no objects.
pub const SYSTEM_PRIORITIES: [(&str, i64); 2] =
    [("system-node-critical", 2_000_001_000), ("system-cluster-critical", 2_000_000_000)];

/// The lists of container statuses, init containers first and ephemeral ones last.
pub const STATUS_LISTS: [Field<PodStatus, List<ContainerStatus>>; 3] = [
    pod_status::INIT_CONTAINER_STATUSES,
    pod_status::CONTAINER_STATUSES,
    pod_status::EPHEMERAL_CONTAINER_STATUSES,
];

/// An entry of `spec.resourceClaims`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeviceClaimEntry<'a> {
    /// The name that the pod's containers use.
    pub name: &'a str,
    /// The name of the ResourceClaimTemplate, if the claim is generated.
    pub template: Option<&'a str>,
    /// The name of the ResourceClaim. `None` until it is generated.
    pub claim: Option<&'a str>,
}

/// The name of the entry that stands for the claim of a pod's extended resources. It is no valid name in a spec.
pub const EXTENDED_RESOURCES_ENTRY: &str = "<extended-resources>";

/// The reason of the warning that a pod did not get a ResourceClaim of its own.
pub const FAILED_CLAIM_CREATION: &str = "FailedResourceClaimCreation";

/// The entries of `spec.resourceClaims`, without those for which the status says that no claim is needed. The
/// claim of the pod's extended resources follows them.
pub fn device_claims(pod: &Object) -> impl Iterator<Item = DeviceClaimEntry<'_>> {
    let extended = status::EXTENDED_RESOURCE_CLAIM_STATUS.is_set(pod).then(|| DeviceClaimEntry {
        name: EXTENDED_RESOURCES_ENTRY,
        template: None,
        claim: status::extended_resource_claim_status::RESOURCE_CLAIM_NAME.find(pod),
    });
    let entries = spec::RESOURCE_CLAIMS.get(pod).filter_map(|entry| {
        let name = pod_resource_claim::NAME.find(entry)?;
        let mut statuses = status::RESOURCE_CLAIM_STATUSES.get(pod);
        let status = statuses.find(|status| pod_resource_claim_status::NAME.get(status) == name);
        let claim = match (pod_resource_claim::RESOURCE_CLAIM_NAME.find(entry), status) {
            (None, Some(status)) => Some(pod_resource_claim_status::RESOURCE_CLAIM_NAME.find(status)?),
            (named, _) => named,
        };
        Some(DeviceClaimEntry {
            name,
            template: pod_resource_claim::RESOURCE_CLAIM_TEMPLATE_NAME.find(entry),
            claim,
        })
    });
    entries.chain(extended)
}

/// The first entry whose ResourceClaim is not yet generated from its template.
#[must_use]
pub fn awaited_device_claim(pod: &Object) -> Option<DeviceClaimEntry<'_>> {
    device_claims(pod).find(|entry| entry.template.is_some() && entry.claim.is_none())
}

/// Whether all its main containers run Xebec itself, as those of the proxy, DNS and the ingress do.
#[must_use]
pub fn runs_system_image(pod: &Object) -> bool {
    spec::CONTAINERS.get(pod).all(has_system_image)
}

/// Whether its init containers and sidecars do so too.
#[must_use]
pub fn runs_only_system_image(pod: &Object) -> bool {
    regular_containers(pod).all(has_system_image)
}

fn has_system_image(container: &Container) -> bool {
    container::IMAGE.get(container).starts_with(SYSTEM_IMAGE_PREFIX)
}

/// Where a built-in kind has its pod template, if it has one.
#[must_use]
pub fn template_field(kind: &str) -> Option<Field<Object, PodTemplateSpec>> {
    match kind {
        "PodTemplate" => Some(pod_template::TEMPLATE),
        "CronJob" => Some(cron_job::spec::job_template::spec::TEMPLATE),
        "DaemonSet" | "Deployment" | "Job" | "ReplicaSet" | "ReplicationController" | "StatefulSet" => {
            Some(workload::spec::TEMPLATE)
        }
        _ => None,
    }
}

/// What all pods of a workload have in common: its namespace, and the metadata and spec of its template.
#[must_use]
pub fn from_workload(workload: &Object) -> Object {
    let mut pod = from_template(workload::spec::TEMPLATE.get(workload));
    object::metadata::NAMESPACE.set(&mut pod, workload.namespace());
    pod
}

/// The metadata and spec of a template as an object, without a type or name.
#[must_use]
pub fn from_template(template: &PodTemplateSpec) -> Object {
    let mut pod = Object::default();
    pod_template_spec::metadata::LABELS.copy_to(template, object::metadata::LABELS, &mut pod);
    pod_template_spec::metadata::ANNOTATIONS.copy_to(template, object::metadata::ANNOTATIONS, &mut pod);
    pod_template_spec::metadata::FINALIZERS.copy_to(template, object::metadata::FINALIZERS, &mut pod);
    SPEC.set(&mut pod, pod_template_spec::SPEC.find(template).cloned().unwrap_or_default());
    pod
}

/// The phase, which is `Pending` until one is set.
#[must_use]
pub fn phase(pod: &Object) -> PodPhase {
    match status::PHASE.text(pod) {
        "" => PodPhase::Pending,
        text => PodPhase::parse(text).unwrap_or(PodPhase::Unknown),
    }
}

/// Whether the pod has succeeded or failed and will not run again.
#[must_use]
pub fn is_terminal(pod: &Object) -> bool {
    matches!(phase(pod), PodPhase::Succeeded | PodPhase::Failed)
}

/// Whether the condition `Ready` is true.
#[must_use]
pub fn is_ready(pod: &Object) -> bool {
    condition::is_true(pod, "Ready")
}

/// Whether the pod counts as a replica: it has not ended and is not terminating.
#[must_use]
pub fn is_active(pod: &Object) -> bool {
    !is_terminal(pod) && !pod.is_terminating()
}

/// The node that the pod is bound to.
#[must_use]
pub fn node_name(pod: &Object) -> Option<&str> {
    spec::NODE_NAME.non_empty(pod)
}

/// The pod's address, and then the one of the other family.
pub fn addresses(pod: &Object) -> impl Iterator<Item = IpAddr> {
    let first = status::POD_IP.get(pod);
    let others = status::POD_IPS
        .get(pod)
        .map(|entry| crate::pod_ip::IP.get(entry))
        .filter(move |other| *other != first);
    std::iter::once(first).chain(others).filter_map(|text| text.parse().ok()).take(2)
}

/// Whether the pod uses the host network.
#[must_use]
pub fn is_host_network(pod: &Object) -> bool {
    spec::HOST_NETWORK.get(pod)
}

/// The restart policy of the pod. A container may have its own.
#[must_use]
pub fn restart_policy(pod: &Object) -> RestartPolicy {
    spec::RESTART_POLICY.find(pod).unwrap_or(RestartPolicy::Always)
}

/// The total number of restarts of the main containers.
#[must_use]
pub fn restart_count(pod: &Object) -> i64 {
    status::CONTAINER_STATUSES.get(pod).map(|status| container_status::RESTART_COUNT.get(status)).sum()
}

/// The init containers, then the main containers.
pub fn regular_containers(pod: &Object) -> impl Iterator<Item = &Container> + Clone {
    spec::INIT_CONTAINERS.get(pod).chain(spec::CONTAINERS.get(pod))
}

/// The init containers, the main containers, then the ephemeral ones.
pub fn all_containers(pod: &Object) -> impl Iterator<Item = &Container> + Clone {
    regular_containers(pod).chain(spec::EPHEMERAL_CONTAINERS.get(pod))
}

/// The main containers, then the sidecars.
pub fn long_running_containers(pod: &Object) -> impl Iterator<Item = &Container> + Clone {
    let sidecars = spec::INIT_CONTAINERS.get(pod).filter(|container| container::is_sidecar(container));
    spec::CONTAINERS.get(pod).chain(sidecars)
}

/// The statuses of the main containers, then those of the init containers.
pub fn regular_container_statuses(pod: &Object) -> impl Iterator<Item = &ContainerStatus> {
    status::CONTAINER_STATUSES.get(pod).chain(status::INIT_CONTAINER_STATUSES.get(pod))
}

/// The statuses of the init containers, the main containers, then the ephemeral ones.
pub fn all_container_statuses(pod: &Object) -> impl Iterator<Item = &ContainerStatus> {
    STATUS_LISTS.iter().flat_map(|list| list.get(STATUS.get(pod)))
}

/// The container of any type with this name.
#[must_use]
pub fn find_container<'a>(pod: &'a Object, name: &str) -> Option<&'a Container> {
    all_containers(pod).find(|container| container::NAME.get(container) == name)
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn pod(spec: Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec"], spec);
        pod
    }

    #[test]
    fn status_accessors_read_the_status() {
        let mut pod = pod(json!({"nodeName": "n1", "hostNetwork": true}));
        assert_eq!((phase(&pod), is_ready(&pod), is_active(&pod)), (PodPhase::Pending, false, true));
        pod.set(
            &["status"],
            json!({"phase": "Failed", "conditions": [{"type": "Ready", "status": "True"}],
            "containerStatuses": [{"restartCount": 2}, {"restartCount": 1}]}),
        );
        assert_eq!((is_terminal(&pod), is_ready(&pod), is_active(&pod)), (true, true, false));
        assert_eq!((restart_count(&pod), node_name(&pod), is_host_network(&pod)), (3, Some("n1"), true));
    }
}
