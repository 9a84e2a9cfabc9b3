//! PodDisruptionBudgets: computes how many of the selected pods may be evicted.
//!
//! This module is pure. The API server uses it for evictions, and a controller for the budget's
//! status.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::json;
use xebec_model::field::IntOrString;
use xebec_model::pod::is_ready;
use xebec_model::{
    Condition, condition, object, owner_reference, pod, pod_disruption_budget as budget, workload,
};

/// The kinds with `spec.replicas`, and their storage names.
const SCALABLE_KINDS: [(&str, &str); 4] = [
    ("Deployment", "apps/deployments"),
    ("ReplicaSet", "apps/replicasets"),
    ("ReplicationController", "replicationcontrollers"),
    ("StatefulSet", "apps/statefulsets"),
];

/// Sets the condition by which a Job tells a disruption from a failure of the pod itself.
pub fn mark_target(pod: &mut Object, reason: &str, message: &str, now: Timestamp) {
    let others =
        pod::status::CONDITIONS.get(pod).filter(|entry| condition::TYPE.get(entry) != "DisruptionTarget");
    let target = json!({"type": "DisruptionTarget", "status": "True", "reason": reason, "message": message,
        "observedGeneration": pod.generation(), "lastProbeTime": null, "lastTransitionTime": rfc3339(now)});
    let conditions: Vec<Condition> = others.cloned().chain([target.into()]).collect();
    pod::status::CONDITIONS.set(pod, conditions);
}

/// The status of a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct DisruptionBudgetStatus {
    /// The number of pods that should exist.
    pub expected: i64,
    /// The number of pods that must stay healthy.
    pub desired: i64,
    /// The number of healthy pods.
    pub healthy: i64,
}

impl DisruptionBudgetStatus {
    /// How many pods may be evicted now.
    #[must_use]
    pub fn allowed(&self) -> i64 {
        if self.expected <= 0 { 0 } else { (self.healthy - self.desired).max(0) }
    }

    /// Writes these numbers to the budget's status.
    pub fn write_to(&self, budget: &mut Object) {
        let generation = budget.generation();
        for (field, number) in [
            (budget::status::OBSERVED_GENERATION, generation),
            (budget::status::EXPECTED_PODS, self.expected),
            (budget::status::DESIRED_HEALTHY, self.desired),
            (budget::status::CURRENT_HEALTHY, self.healthy),
            (budget::status::DISRUPTIONS_ALLOWED, self.allowed()),
        ] {
            field.set(budget, number);
        }
    }
}

/// Whether a budget selects a pod. Without a selector it selects none, with an empty selector all.
#[must_use]
pub fn covers(budget: &Object, pod: &Object) -> bool {
    let selector = budget::spec::SELECTOR.find(budget);
    budget.namespace() == pod.namespace() && selector.is_some_and(|selector| selector.parse().matches(pod))
}

/// Computes the status of a budget from its pods. `find` reads an object of their namespace by storage
/// name and object name.
///
/// # Errors
/// Why the status is unknown, so that no pod may be evicted: a percentage needs the number of replicas
/// from the owner of each pod.
pub fn compute_status(
    budget: &Object,
    pods: &[Object],
    find: impl Fn(&str, &str) -> Option<Object>,
) -> Result<DisruptionBudgetStatus, String> {
    let amounts = (budget::spec::MAX_UNAVAILABLE.find(budget), budget::spec::MIN_AVAILABLE.find(budget));
    let healthy = pods.iter().filter(|pod| is_ready(pod) && !pod.is_terminating()).count();
    let (expected, desired) = match amounts {
        (Some(max_unavailable), _) => {
            let expected = total_replicas(pods, &find)?;
            (expected, (expected - scaled_value(max_unavailable, expected)).max(0))
        }
        (None, Some(min_available @ IntOrString::String(_))) => {
            let expected = total_replicas(pods, &find)?;
            (expected, scaled_value(min_available, expected))
        }
        (None, Some(IntOrString::Int(min_available))) => (saturating_i64(pods.len()), min_available),
        (None, None) => (0, 0),
    };
    Ok(DisruptionBudgetStatus { expected, desired, healthy: saturating_i64(healthy) })
}

fn saturating_i64(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// An absolute number, or a percentage of `total`, rounded up.
fn scaled_value(value: IntOrString<'_>, total: i64) -> i64 {
    let percent = match value {
        IntOrString::Int(number) => return number,
        IntOrString::String(text) => text.strip_suffix('%').and_then(|digits| digits.parse::<u64>().ok()),
    };
    let part = u64::try_from(total).unwrap_or_default().saturating_mul(percent.unwrap_or_default());
    i64::try_from(part.div_ceil(100)).unwrap_or(i64::MAX)
}

/// The sum of the replicas of all owners.
fn total_replicas(pods: &[Object], find: &impl Fn(&str, &str) -> Option<Object>) -> Result<i64, String> {
    let mut replicas_by_owner = BTreeMap::new();
    for pod in pods {
        let owner = owner(pod, find);
        let owner = owner.ok_or_else(|| format!("found no controllers for pod {:?}", pod.name()))?;
        let replicas = workload::spec::REPLICAS.find(&owner).unwrap_or(1);
        replicas_by_owner.insert(owner.uid().to_owned(), replicas);
    }
    Ok(replicas_by_owner.values().sum())
}

/// The workload that owns a pod: the Deployment instead of its ReplicaSets.
fn owner(pod: &Object, find: &impl Fn(&str, &str) -> Option<Object>) -> Option<Object> {
    let direct_owner = controller(pod, &SCALABLE_KINDS, find)?;
    let deployment = controller(&direct_owner, &SCALABLE_KINDS[..1], find);
    Some(deployment.unwrap_or(direct_owner))
}

/// The controller of an object, if it is of one of these kinds.
fn controller(
    object: &Object,
    kinds: &[(&str, &str)],
    find: &impl Fn(&str, &str) -> Option<Object>,
) -> Option<Object> {
    let mut owners = object::metadata::OWNER_REFERENCES.get(object);
    let reference = owners.find(|owner| owner_reference::CONTROLLER.get(owner))?;
    let (_, resource) = kinds.iter().find(|(kind, _)| *kind == owner_reference::KIND.get(reference))?;
    let found = find(resource, owner_reference::NAME.get(reference))?;
    (found.uid() == owner_reference::UID.get(reference)).then_some(found)
}

#[cfg(test)]
mod tests {
    use xebec_json::Value;

    use super::*;

    fn object(value: &Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn pod(name: &str, owner: &str, ready: bool) -> Object {
        let mut pod = object(&json!({"metadata": {"name": name, "namespace": "a", "labels": {"app": "web"}},
            "status": {"conditions": [{"type": "Ready", "status": if ready { "True" } else { "False" }}]}}));
        if !owner.is_empty() {
            let owner = json!([{"kind": "ReplicaSet", "name": owner, "uid": owner, "controller": true}]);
            pod.set(&["metadata", "ownerReferences"], owner);
        }
        pod
    }

    fn budget(spec: Value) -> Object {
        object(&json!({"metadata": {"name": "b", "namespace": "a", "generation": 3}, "spec": spec}))
    }

    /// Two ReplicaSets of a Deployment with four replicas, and a ReplicaSet with two.
    fn find(resource: &str, name: &str) -> Option<Object> {
        let deployment = json!([{"kind": "Deployment", "name": "web", "uid": "web", "controller": true}]);
        let found = match (resource, name) {
            ("apps/replicasets", "old" | "new") => {
                json!({"metadata": {"uid": name, "ownerReferences": deployment}})
            }
            ("apps/replicasets", "alone") => json!({"metadata": {"uid": name}, "spec": {"replicas": 2}}),
            ("apps/deployments", "web") => json!({"metadata": {"uid": "web"}, "spec": {"replicas": 4}}),
            _ => return None,
        };
        Some(object(&found))
    }

    fn describe_status(spec: Value, pods: &[Object]) -> String {
        match compute_status(&budget(spec), pods, find) {
            Ok(status) => format!(
                "{} of {} for {}: {}",
                status.healthy,
                status.expected,
                status.desired,
                status.allowed()
            ),
            Err(why) => why,
        }
    }

    #[test]
    fn percentages_refer_to_the_replicas_of_the_owners() {
        let mut terminating = pod("d", "new", true);
        terminating.set(&["metadata", "deletionTimestamp"], "2026-11-24T10:00:00Z");
        let pods = [
            pod("a", "old", true),
            pod("b", "new", true),
            pod("c", "new", true),
            terminating,
            pod("e", "alone", false),
        ];
        for (spec, expected) in [
            (json!({"minAvailable": 2}), "3 of 5 for 2: 1"),
            (json!({"minAvailable": 0}), "3 of 5 for 0: 3"),
            (json!({"minAvailable": "40%"}), "3 of 6 for 3: 0"),
            (json!({"maxUnavailable": "50%"}), "3 of 6 for 3: 0"),
            (json!({"maxUnavailable": "51%"}), "3 of 6 for 2: 1"),
            (json!({"maxUnavailable": 9}), "3 of 6 for 0: 3"),
            (json!({"maxUnavailable": 0}), "3 of 6 for 6: 0"),
            (json!({}), "3 of 0 for 0: 0"),
        ] {
            assert_eq!(describe_status(spec.clone(), &pods), expected, "{spec}");
        }
        let unowned = [pod("a", "old", true), pod("stray", "", true)];
        assert_eq!(
            describe_status(json!({"maxUnavailable": 1}), &unowned),
            "found no controllers for pod \"stray\""
        );
        assert_eq!(describe_status(json!({"minAvailable": 1}), &unowned), "2 of 2 for 1: 1");
        assert_eq!(describe_status(json!({"minAvailable": 0}), &[]), "0 of 0 for 0: 0");
        let orphaned = [pod("a", "gone", true)];
        assert_eq!(
            describe_status(json!({"maxUnavailable": 1}), &orphaned),
            "found no controllers for pod \"a\""
        );
    }

    #[test]
    fn budgets_cover_selected_pods() {
        let pod = pod("a", "", true);
        for (spec, expected) in [
            (json!({}), false),
            (json!({"selector": {}}), true),
            (json!({"selector": {"matchLabels": {"app": "web"}}}), true),
            (json!({"selector": {"matchLabels": {"app": "db"}}}), false),
        ] {
            assert_eq!(covers(&budget(spec.clone()), &pod), expected, "{spec}");
        }
        let mut other_namespace = budget(json!({"selector": {}}));
        other_namespace.set(&["metadata", "namespace"], "other");
        assert!(!covers(&other_namespace, &pod));
    }

    #[test]
    fn status_has_all_numbers() {
        let mut output = budget(json!({}));
        DisruptionBudgetStatus { expected: 5, desired: 2, healthy: 3 }.write_to(&mut output);
        let expected = json!({"observedGeneration": 3, "expectedPods": 5, "desiredHealthy": 2, "currentHealthy": 3,
            "disruptionsAllowed": 1});
        assert_eq!(output.get(&["status"]), Some(&expected));
    }
}
