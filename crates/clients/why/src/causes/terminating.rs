//! Explains an object that is being deleted: what delays its deletion.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::kept_claim;
use xebec_model::object::metadata;
use xebec_model::pod::{is_ready, node_name};
use xebec_model::storage::CLAIM_PROTECTION;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::references;
use crate::explanation::Explanation;
use crate::kinds::generic::kind_argument;
use crate::wording::{kind_and_name, list, singular_or_plural};

/// Finalizers of Kubernetes, which its controllers remove themselves.
const BUILT_IN_FINALIZERS: &[&str] = &["foregroundDeletion", "orphan", "kubernetes"];

/// Explains any terminating object, which only finalizers can delay.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    if let Some(used) =
        explain_claim_of_sleeper(facts, object).or_else(|| explain_claim_in_use(facts, object))
    {
        return used;
    }
    explain_finalizers(facts, object).unwrap_or_else(|| {
        let summary = format!("was deleted {} ago but still exists.", time_since_deletion(facts, object));
        Explanation::unhealthy(object, summary).fix("Wait a moment, since nothing blocks the deletion.")
    })
}

/// Explains a terminating pod. Its containers have a grace period, and its node must confirm their
/// termination.
pub(crate) fn explain_pod(facts: &ClusterFacts, pod: &Object) -> Explanation {
    let age = time_since_deletion(facts, pod);
    let node = node_name(pod).and_then(|name| facts.find("Node", "", name));
    let blocked = explain_finalizers(facts, pod);
    if let Some(node) = node.filter(|node| !is_ready(node)) {
        let node = node.name();
        let summary = format!(
            "was deleted {age} ago, but its node {node} is not ready and cannot confirm that the \
             containers have stopped."
        );
        let force = facts.command(pod.namespace(), format!("delete pod {} --force", pod.name()));
        let explanation = Explanation::unhealthy(pod, summary)
            .fix(format!("Bring the node back (see `xctl why node/{node}`)."))
            .fix(format!("If the node is permanently lost, remove the pod with {force}."));
        return blocked.into_iter().fold(explanation, Explanation::merge);
    }
    // The deletion timestamp includes the grace period.
    let end = metadata::DELETION_TIMESTAMP.find(pod).map_or(0, |end| end.as_second());
    if end > facts.now {
        let remaining = time::human_duration(end - facts.now);
        let grace = metadata::DELETION_GRACE_PERIOD_SECONDS.get(pod);
        let summary = format!(
            "was deleted {age} ago, and its containers have {remaining} left of their {grace}s grace period."
        );
        let explanation = Explanation::unhealthy(pod, summary)
            .fix("Wait for them to stop, or make them exit on SIGTERM if they always take this long.");
        return blocked.into_iter().fold(explanation, Explanation::merge);
    }
    blocked.unwrap_or_else(|| {
        let summary = format!("was deleted {age} ago, and its node has not removed it yet.");
        Explanation::unhealthy(pod, summary).fix("Check again in a few seconds.")
    })
}

fn time_since_deletion(facts: &ClusterFacts, object: &Object) -> String {
    let grace = metadata::DELETION_GRACE_PERIOD_SECONDS.get(object);
    let end = metadata::DELETION_TIMESTAMP.find(object);
    let age = end.map(|end| time::human_duration((facts.now - end.as_second() + grace).max(0)));
    age.unwrap_or_else(|| "some time".to_owned())
}

/// Explains the finalizers of an object. `None` if it has none.
fn explain_finalizers(facts: &ClusterFacts, object: &Object) -> Option<Explanation> {
    let (built_in, foreign): (Vec<&str>, Vec<&str>) =
        metadata::FINALIZERS.get(object).partition(|name| BUILT_IN_FINALIZERS.contains(name));
    let age = time_since_deletion(facts, object);
    if foreign.is_empty() {
        let summary =
            format!("was deleted {age} ago and is waiting for its dependents ({}).", list(&built_in));
        return (!built_in.is_empty()).then(|| {
            let kind = kind_argument(object);
            let describe = facts.command(object.namespace(), format!("describe {kind} {}", object.name()));
            Explanation::unhealthy(object, summary)
                .fix(format!("Wait for the deletion to finish ({describe} shows its progress)."))
        });
    }
    let noun = singular_or_plural(foreign.len(), "finalizer", "finalizers");
    let summary = format!(
        "was deleted {age} ago but is blocked by the {noun} {}, which a controller must remove.",
        list(&foreign)
    );
    let kind = kind_argument(object);
    let patch = facts.command(
        object.namespace(),
        format!("patch {kind} {} --type merge -p '{{\"metadata\":{{\"finalizers\":null}}}}'", object.name()),
    );
    Some(
        Explanation::unhealthy(object, summary).fix("Check that the finalizer's controller is running.").fix(
            format!("If that controller no longer exists, run {patch} to release {}.", kind_and_name(object)),
        ),
    )
}

fn explain_claim_of_sleeper(facts: &ClusterFacts, claim: &Object) -> Option<Explanation> {
    let (kind, name) = kept_claim::find_keeper(claim)?;
    let age = time_since_deletion(facts, claim);
    let summary = format!("was deleted {age} ago but is kept for {kind} {name}, which sleeps or is waking.");
    let fix = "Delete that workload or scale it to 0 if the data is no longer needed.";
    Some(Explanation::unhealthy(claim, summary).fix(fix))
}

fn explain_claim_in_use(facts: &ClusterFacts, claim: &Object) -> Option<Explanation> {
    // Removing this finalizer by hand can lose data.
    let is_protected = metadata::FINALIZERS.get(claim).contains(CLAIM_PROTECTION);
    let pods = facts
        .in_namespace("Pod", claim.namespace())
        .into_iter()
        .filter(|pod| references(pod).iter().any(|it| it.kind == claim.kind() && it.name == claim.name()));
    let pods: Vec<&str> = pods.map(Object::name).collect();
    if claim.kind() != "PersistentVolumeClaim" || !is_protected || pods.is_empty() {
        return None;
    }
    let summary = format!(
        "was deleted {} ago but is kept while the {} {} {} it.",
        time_since_deletion(facts, claim),
        singular_or_plural(pods.len(), "pod", "pods"),
        list(&pods),
        singular_or_plural(pods.len(), "uses", "use"),
    );
    Some(
        Explanation::unhealthy(claim, summary)
            .fix("Delete the pods that use it if the data is no longer needed."),
    )
}
