//! Explains an object that is being deleted: what delays its deletion.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::pod::{is_ready, node_name};
use xebec_api::time;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::items_of;
use crate::evidence::pod_references::references;
use crate::explanation::Explanation;
use crate::wording::{list, named, verb};

/// Finalizers of Kubernetes, which its controllers remove themselves.
const OWN: &[&str] = &["foregroundDeletion", "orphan", "kubernetes"];
/// Protects a claim while pods use it. Removing this finalizer by hand can lose data.
const CLAIM_IN_USE: &str = "kubernetes.io/pvc-protection";

/// Explains any terminating object, which only finalizers can delay.
pub(crate) fn any(facts: &ClusterFacts, object: &Object) -> Explanation {
    if let Some(used) = claim_in_use(facts, object) {
        return used;
    }
    finalizers(facts, object).unwrap_or_else(|| {
        let summary = format!("{} was deleted {} ago but still exists.", named(object), age(facts, object));
        Explanation::unhealthy(object, summary).fix("Wait a moment, since nothing blocks the deletion.")
    })
}

/// Explains a terminating pod. Its containers have a grace period, and its node must confirm their
/// termination.
pub(crate) fn pod(facts: &ClusterFacts, pod: &Object) -> Explanation {
    let age = age(facts, pod);
    let node = node_name(pod).and_then(|name| facts.find("Node", "", name));
    let held = finalizers(facts, pod);
    if let Some(node) = node.filter(|node| !is_ready(node)) {
        let node = node.name();
        let summary = format!(
            "{} was deleted {age} ago, but its node {node} is not ready and cannot confirm that the \
             containers have stopped.",
            named(pod)
        );
        let force = facts.command(pod.namespace(), format!("delete pod {} --force", pod.name()));
        let explained = Explanation::unhealthy(pod, summary)
            .fix(format!("Bring the node back (see `xctl why node/{node}`)."))
            .fix(format!("If the node is permanently lost, remove the pod with {force}."));
        return held.into_iter().fold(explained, Explanation::merge);
    }
    // The deletion timestamp includes the grace period.
    let end = time::parse(pod.text(&["metadata", "deletionTimestamp"])).map_or(0, |end| end.as_second());
    if end > facts.now {
        let left = time::human_duration(end - facts.now);
        let grace = pod.get(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_i64).unwrap_or(0);
        let summary = format!(
            "{} was deleted {age} ago, and its containers have {left} left of their {grace}s grace period.",
            named(pod)
        );
        let explained = Explanation::unhealthy(pod, summary)
            .fix("Wait for them to stop, or make them exit on SIGTERM if they always take this long.");
        return held.into_iter().fold(explained, Explanation::merge);
    }
    held.unwrap_or_else(|| {
        let summary = format!("{} was deleted {age} ago, and its node has not removed it yet.", named(pod));
        Explanation::unhealthy(pod, summary).fix("Check again in a few seconds.")
    })
}

fn age(facts: &ClusterFacts, object: &Object) -> String {
    let grace = object.get(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_i64).unwrap_or(0);
    let end = time::parse(object.text(&["metadata", "deletionTimestamp"]));
    let age = end.map(|end| time::human_duration((facts.now - end.as_second() + grace).max(0)));
    age.unwrap_or_else(|| "some time".to_owned())
}

/// Explains the finalizers of an object. `None` if it has none.
fn finalizers(facts: &ClusterFacts, object: &Object) -> Option<Explanation> {
    let all: Vec<&str> = items_of(object, &["metadata", "finalizers"]).filter_map(Value::as_str).collect();
    let (own, foreign): (Vec<&str>, Vec<&str>) = all.into_iter().partition(|name| OWN.contains(name));
    let age = age(facts, object);
    if foreign.is_empty() {
        let summary = format!(
            "{} was deleted {age} ago and is waiting for its dependents ({}).",
            named(object),
            list(&own)
        );
        return (!own.is_empty()).then(|| {
            let kind = object.kind().to_ascii_lowercase();
            let what = facts.command(object.namespace(), format!("describe {kind} {}", object.name()));
            Explanation::unhealthy(object, summary)
                .fix(format!("Wait for the deletion to finish ({what} shows its progress)."))
        });
    }
    let word = verb(foreign.len(), "finalizer", "finalizers");
    let summary = format!(
        "{} was deleted {age} ago but is blocked by the {word} {}, which a controller must remove.",
        named(object),
        list(&foreign)
    );
    let kind = object.kind().to_ascii_lowercase();
    let patch = facts.command(
        object.namespace(),
        format!("patch {kind} {} --type merge -p '{{\"metadata\":{{\"finalizers\":null}}}}'", object.name()),
    );
    Some(
        Explanation::unhealthy(object, summary)
            .fix("Check that the finalizer's controller is running.")
            .fix(format!("If that controller no longer exists, run {patch} to release {}.", named(object))),
    )
}

fn claim_in_use(facts: &ClusterFacts, claim: &Object) -> Option<Explanation> {
    let is_held = items_of(claim, &["metadata", "finalizers"]).any(|name| name == CLAIM_IN_USE);
    let pods = facts
        .in_namespace("Pod", claim.namespace())
        .into_iter()
        .filter(|pod| references(pod).iter().any(|it| it.kind == claim.kind() && it.name == claim.name()));
    let pods: Vec<&str> = pods.map(Object::name).collect();
    if claim.kind() != "PersistentVolumeClaim" || !is_held || pods.is_empty() {
        return None;
    }
    let summary = format!(
        "{} was deleted {} ago but is kept while the {} {} {} it.",
        named(claim),
        age(facts, claim),
        verb(pods.len(), "pod", "pods"),
        list(&pods),
        verb(pods.len(), "uses", "use"),
    );
    Some(
        Explanation::unhealthy(claim, summary)
            .fix("Delete the pods that use it if the data is no longer needed."),
    )
}
