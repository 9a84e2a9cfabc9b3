//! Explains why an object is not in the desired state, and what would fix it. This module is pure:
//! [`crate::commands::why`] gathers the facts and prints the result.
//!
//! Each file handles one kind or one cause. If the cause is in another object, the explanation of
//! that object is included: a Deployment refers to its pods, an Ingress to its Service. The first
//! sentence always contains the cause and its fix. Commands in the text can be pasted as they are.

mod admission;
mod cluster_facts;
mod config_map;
mod container;
mod disruption_budget;
mod explanation;
mod failed_pod;
mod generic;
mod image;
mod ingress;
mod job;
mod log_clue;
mod log_tail;
mod missing_reference;
mod namespace;
mod node;
mod node_selection;
mod pod;
mod pod_references;
mod probe;
mod probe_kill;
mod quantity_mistake;
mod restart;
mod service;
mod service_dependency;
pub(crate) mod similar;
mod terminating;
mod unschedulable;
mod volume_claim;
mod wording;
mod workload;

#[cfg(test)]
mod tests;

use xebec_api::object::Object;

pub(crate) use cluster_facts::{ClusterFacts, LogKey};
pub(crate) use explanation::Explanation;

/// Explains the state of an object.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    match object.kind() {
        "Pod" => pod::explain(facts, object),
        "Namespace" => namespace::explain(facts, object),
        _ if object.is_terminating() => terminating::any(facts, object),
        "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet" => workload::explain(facts, object),
        "Job" => job::job(facts, object),
        "CronJob" => job::cron_job(facts, object),
        "Service" => service::explain(facts, object),
        "Ingress" => ingress::explain(facts, object),
        "Node" => node::explain(facts, object),
        "PersistentVolumeClaim" => volume_claim::explain(facts, object),
        "PodDisruptionBudget" => disruption_budget::explain(facts, object),
        "ConfigMap" | "Secret" => config_map::explain(facts, object),
        _ => generic::explain(facts, object),
    }
}

/// For an object that does not exist: suggests a similar name, and lists the objects that refer to
/// it.
pub(crate) fn explain_missing(facts: &ClusterFacts, kind: &str, namespace: &str, name: &str) -> Vec<String> {
    let names = facts.objects(kind).filter(|object| object.namespace() == namespace).map(Object::name);
    let near = similar::similar_name(name, names).map(|near| format!("There is one named {near}."));
    near.into_iter().chain(config_map::users_of_missing(facts, kind, namespace, name)).collect()
}
