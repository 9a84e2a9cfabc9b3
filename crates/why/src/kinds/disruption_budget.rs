//! Explains a PodDisruptionBudget: whether pods may be evicted, and what prevents it.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use super::{pod, workload};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{count, named};

/// Explains the state of a PodDisruptionBudget.
pub(crate) fn explain(facts: &ClusterFacts, budget: &Object) -> Explanation {
    let number = |field: &str| budget.get(&["status", field]).and_then(Value::as_i64).unwrap_or_default();
    let [allowed, healthy, desired, expected] =
        ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"].map(number);
    if expected == 0 {
        let summary = format!("{} covers no pods: its selector matches none.", named(budget));
        return Explanation::unhealthy(budget, summary)
            .fix("Correct its spec.selector to labels that pods have.");
    }
    if allowed > 0 {
        let summary = format!(
            "{} is well: {healthy} of its {expected} pods are healthy, and {allowed} may be evicted now.",
            named(budget)
        );
        return Explanation::healthy(budget, summary);
    }
    let summary = format!(
        "{} lets no pod be evicted: it wants {}, and has {healthy} of {expected}.",
        named(budget),
        count(usize::try_from(desired).unwrap_or_default(), "healthy pod")
    );
    if healthy >= expected && desired >= expected {
        let field =
            if budget.get(&["spec", "minAvailable"]).is_some() { "minAvailable" } else { "maxUnavailable" };
        let how = if field == "minAvailable" { "Lower" } else { "Raise" };
        return Explanation::unhealthy(budget, summary)
            .fix(format!("{how} its {field}, or have more replicas, so that one of them may go."))
            .reason("Until then a drain of their nodes waits.");
    }
    let selector = budget.get(&["spec", "selector"]).map(LabelSelector::from_object);
    let pods =
        selector.map(|selector| facts.pods_matching(budget.namespace(), &selector)).unwrap_or_default();
    match workload::worst_pod(&pods) {
        Some(worst) => Explanation::unhealthy(budget, summary).caused_by(pod::explain(facts, worst)),
        None => Explanation::unhealthy(budget, summary).fix("Wait until more of its pods are ready."),
    }
}
