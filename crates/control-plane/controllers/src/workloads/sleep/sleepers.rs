//! Finds the workloads that may sleep behind a Service, and the Services in front of such a workload.

use xebec_apimachinery::object::Object;
use xebec_model::sleep_names::is_asleep;
use xebec_model::workload::spec::template;
use xebec_model::{TrafficPolicy, pod, service};
use xebec_sleep::sleep_after;

use crate::network::endpoint_slice::selector;
use crate::object_link::ObjectLink;
use crate::owner::controller_name;
use crate::resources::{DEPLOYMENTS, REPLICA_SETS, STATEFUL_SETS};
use crate::view::ClusterView;

/// The most workloads that one Service wakes. Each of its slices names them.
pub(super) const MAX_PER_SERVICE: usize = 16;

/// The sets that a Deployment or StatefulSet belongs to.
pub(crate) fn links(workload: &Object) -> Vec<ObjectLink> {
    let mut links = Vec::from_iter(is_asleep(workload).then_some(ObjectLink::SleepingWorkloads));
    if sleep_after(workload).is_some() {
        let labels = template::metadata::LABELS.get(workload);
        links.extend(labels.map(|label| label_link(workload.namespace(), label)));
    }
    links
}

fn label_link(namespace: &str, (key, value): (&str, &str)) -> ObjectLink {
    ObjectLink::SleepersWithLabel(namespace.into(), [key, value].join("="))
}

/// The workloads that may sleep, and whose pods a Service selects.
pub(crate) fn behind(view: &dyn ClusterView, service: &Object) -> Vec<Object> {
    let links = service::spec::SELECTOR.get(service).map(|label| label_link(service.namespace(), label));
    let Some(rarest) = links.min_by_key(|link| view.count_related(link)) else { return Vec::new() };
    let mut workloads = view.related(&rarest);
    workloads.retain(|workload| selects(service, workload));
    if workloads.len() > MAX_PER_SERVICE {
        // One that sleeps must keep its place, or nothing would wake it.
        workloads.sort_by_key(|workload| !is_asleep(workload));
        workloads.truncate(MAX_PER_SERVICE);
    }
    workloads
}

/// Whether the ClusterIP of a Service works only on the nodes of its pods. The ingress could not go through it.
pub(crate) fn is_bound_to_nodes(service: &Object) -> bool {
    service::spec::INTERNAL_TRAFFIC_POLICY.is(service, TrafficPolicy::Local)
}

/// The Services that select the pods of a workload.
pub(crate) fn services_of(view: &dyn ClusterView, workload: &Object) -> Vec<Object> {
    let mut services = view.candidate_services(&pod::from_workload(workload));
    services.retain(|service| selects(service, workload));
    services
}

fn selects(service: &Object, workload: &Object) -> bool {
    let labels = template::metadata::LABELS.get(workload);
    selector(service).is_some_and(|selector| selector.matches_labels(labels))
}

/// The sleeping workload that a pod or a ReplicaSet belongs to.
pub(crate) fn sleeping_owner(view: &dyn ClusterView, object: &Object) -> Option<Object> {
    // This runs for each change of a pod, and in most clusters nothing sleeps.
    if view.count_related(&ObjectLink::SleepingWorkloads) == 0 {
        return None;
    }
    let owner =
        |owned: &Object, kind, resource| view.get(resource, owned.namespace(), controller_name(owned, kind)?);
    let set = owner(object, "ReplicaSet", REPLICA_SETS);
    let workload = owner(set.as_ref().unwrap_or(object), "Deployment", DEPLOYMENTS);
    workload.or_else(|| owner(object, "StatefulSet", STATEFUL_SETS)).filter(is_asleep)
}
