//! Explains why an object is not in the desired state, and what would fix it.
//!
//! This crate is pure: `xctl why` gathers the [`ClusterFacts`], which are the objects and events around the object and
//! its traffic. Then it calls [`explain`] and prints the result.
//!
//! - `kinds/` has one file for each kind of object, `causes/` one for each cause. `evidence/` reads the facts.
//! - If the cause is in another object, the explanation of that object comes first: a Deployment refers to
//!   its pods, an Ingress to its Service.
//! - An object that looks well is checked against what the nodes have counted: `causes/traffic/`.
//!
//! # Invariants
//!
//! - The first sentence has the cause and, if one is known, the fix, because a reader in a hurry reads no further.
//! - Commands in the text can be pasted as they are.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod causes;
mod evidence;
mod explanation;
mod kinds;
pub mod net_path;
mod policy_rules;
pub mod seen_policies;
mod similar;
#[cfg(test)]
mod tests;
mod wording;

use xebec_apimachinery::object::Object;
pub use xebec_ingress_routes::HOST_OWNERS;
use xebec_model::ServiceType;
use xebec_model::service::spec;

pub use causes::log_clue::needs_roles;
pub use causes::missing_reference::missing_objects;
pub use causes::traffic::TRAFFIC_SECONDS;
pub use causes::traffic::failed_requests::ports_to_greet;
pub use causes::unresolved_name::outside_names;
use causes::{preemption, recent_change, terminating};
pub use evidence::cluster_facts::{ClusterFacts, LogKey, PodPort};
pub use evidence::pod_references::{ObjectReference, spec_references};
pub use evidence::secret_values::without_unread_values;
pub use evidence::{condition_health, event_time};
pub use explanation::{Explanation, ObjectHealth};
pub use kinds::gateway::counts_requests;
use kinds::generic::built_in_kind;
pub use kinds::ingress::backend_services;
pub use kinds::service::selects_nothing;
use kinds::{
    api_service, autoscaler, config_map, cron_job, definition, disruption_budget, gateway, generic, ingress,
    job, load_balancer, namespace, node, persistent_volume, pod, service, volume_claim, workload,
};
pub use similar::similar_name;

/// Explains the state of an object.
pub fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let explanation = match built_in_kind(object).unwrap_or_default() {
        "Pod" => pod::explain(facts, object),
        "Namespace" => namespace::explain(facts, object),
        "CustomResourceDefinition" => definition::explain(facts, object),
        _ if object.is_terminating() => terminating::explain(facts, object),
        "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet" => workload::explain(facts, object),
        "HorizontalPodAutoscaler" => autoscaler::explain(facts, object),
        "Job" => job::explain(facts, object),
        "CronJob" => cron_job::explain(facts, object),
        "Service" if spec::TYPE.is(object, ServiceType::LoadBalancer) => {
            load_balancer::explain(facts, object)
        }
        "Service" => service::explain(facts, object),
        "Ingress" => ingress::explain(facts, object),
        "Node" => node::explain(facts, object),
        "PersistentVolume" => persistent_volume::explain(facts, object),
        "PersistentVolumeClaim" => volume_claim::explain(facts, object),
        "PodDisruptionBudget" => disruption_budget::explain(facts, object),
        "ConfigMap" | "Secret" => config_map::explain(facts, object),
        "APIService" => api_service::explain(facts, object),
        _ if gateway::has_status(object) => gateway::explain(facts, object),
        _ => generic::explain(facts, object),
    };
    debug_assert!(!explanation.reasons.is_empty(), "an explanation starts with its cause");
    // A workload that is scaled to 0 is healthy, but has a fix.
    let is_fine = explanation.is_healthy() && explanation.fixes.is_empty();
    if is_fine { explanation } else { recent_change::add_last(facts, object, explanation) }
}

/// For an object that does not exist: says that it was preempted or deleted, or suggests a similar name, and lists
/// the objects that refer to it.
pub fn explain_missing(facts: &ClusterFacts, kind: &str, namespace: &str, name: &str) -> Vec<String> {
    let names = facts.objects(kind).filter(|object| object.namespace() == namespace).map(Object::name);
    let suggestion = similar_name(name, names).map(|suggestion| format!("Did you mean {suggestion}?"));
    preemption::describe_removed_victim(facts, kind, namespace, name)
        .or_else(|| recent_change::describe_deletion(facts, kind, name))
        .or(suggestion)
        .into_iter()
        .chain(config_map::describe_dangling_references(facts, kind, namespace, name))
        .collect()
}
