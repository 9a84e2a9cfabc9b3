//! Explains a PodDisruptionBudget: whether pods may be evicted, and what prevents it.

use xebec_apimachinery::object::Object;
use xebec_model::LabelSelectorSpec;
use xebec_model::pod_disruption_budget::{spec, status};

use super::{pod, workload};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::count;

/// Explains the state of a PodDisruptionBudget.
pub(crate) fn explain(facts: &ClusterFacts, budget: &Object) -> Explanation {
    let allowed = status::DISRUPTIONS_ALLOWED.get(budget);
    let expected = status::EXPECTED_PODS.get(budget);
    let healthy = status::CURRENT_HEALTHY.get(budget);
    let desired = status::DESIRED_HEALTHY.get(budget);
    if expected == 0 {
        let summary = "covers no pods: its selector matches none.";
        return Explanation::unhealthy(budget, summary)
            .fix("Change its spec.selector to match the labels of the pods.");
    }
    if allowed > 0 {
        let summary = format!(
            "is healthy: {healthy} of its {expected} pods are healthy, and {allowed} may be evicted now."
        );
        return Explanation::healthy(budget, summary);
    }
    let summary = format!(
        "allows no evictions: it requires {} and has {healthy} of {expected}.",
        count(desired, "healthy pod")
    );
    if healthy >= expected && desired >= expected {
        let change = if spec::MIN_AVAILABLE.is_set(budget) {
            "Lower its minAvailable"
        } else {
            "Raise its maxUnavailable"
        };
        return Explanation::unhealthy(budget, summary)
            .fix(format!("{change} or add replicas, so that a pod can be evicted."))
            .reason("Until then, it blocks draining the nodes of these pods.");
    }
    let selector = spec::SELECTOR.find(budget).map(LabelSelectorSpec::parse);
    let pods =
        selector.map(|selector| facts.pods_matching(budget.namespace(), &selector)).unwrap_or_default();
    match workload::worst_pod(&pods) {
        Some(worst) => Explanation::unhealthy(budget, summary).caused_by(pod::explain(facts, worst)),
        None => Explanation::unhealthy(budget, summary).fix("Wait until more of its pods are ready."),
    }
}
