//! Explains a PodDisruptionBudget: whether pods may be evicted, and what prevents it.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use super::{pod, workload};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{count, kind_and_name};

/// Explains the state of a PodDisruptionBudget.
pub(crate) fn explain(facts: &ClusterFacts, budget: &Object) -> Explanation {
    let number = |field: &str| budget.get(&["status", field]).and_then(Value::as_i64).unwrap_or_default();
    let [allowed, healthy, desired, expected] =
        ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"].map(number);
    if expected == 0 {
        let summary = format!("{} covers no pods: its selector matches none.", kind_and_name(budget));
        return Explanation::unhealthy(budget, summary)
            .fix("Change its spec.selector to match the labels of the pods.");
    }
    if allowed > 0 {
        let summary = format!(
            "{} is healthy: {healthy} of its {expected} pods are healthy, and {allowed} may be evicted now.",
            kind_and_name(budget)
        );
        return Explanation::healthy(budget, summary);
    }
    let summary = format!(
        "{} allows no evictions: it requires {} and has {healthy} of {expected}.",
        kind_and_name(budget),
        count(usize::try_from(desired).unwrap_or_default(), "healthy pod")
    );
    if healthy >= expected && desired >= expected {
        let change = if budget.get(&["spec", "minAvailable"]).is_some() {
            "Lower its minAvailable"
        } else {
            "Raise its maxUnavailable"
        };
        return Explanation::unhealthy(budget, summary)
            .fix(format!("{change} or add replicas, so that a pod can be evicted."))
            .reason("Until then, it blocks draining the nodes of these pods.");
    }
    let selector = budget.get(&["spec", "selector"]).map(LabelSelector::from_object);
    let pods =
        selector.map(|selector| facts.pods_matching(budget.namespace(), &selector)).unwrap_or_default();
    match workload::worst_pod(&pods) {
        Some(worst) => Explanation::unhealthy(budget, summary).caused_by(pod::explain(facts, worst)),
        None => Explanation::unhealthy(budget, summary).fix("Wait until more of its pods are ready."),
    }
}
