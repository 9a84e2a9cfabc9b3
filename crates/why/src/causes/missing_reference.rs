//! Explains a container that cannot start because its environment or a volume refers to a missing
//! ConfigMap, Secret or key. Output contains names and keys, but never values.

use serde_json::Value;
use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::pod_references::{ObjectReference, references};
use crate::explanation::Explanation;
use crate::kinds::generic;
use crate::similar;
use crate::wording::{list, named, quoted};

/// Explains a container whose environment refers to a missing object or key.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let lead = format!("{} cannot start its {}: ", named(pod), container.named());
    match missing(facts, pod, container) {
        Some((what, fix)) => Explanation::unhealthy(pod, format!("{lead}{what}.")).fix(fix),
        None => {
            let message = quoted(container.status_text("/state/waiting/message"));
            let fix = if message.contains("runAsNonRoot") || message.contains("non-root") {
                "Set securityContext.runAsUser to a number other than 0, or use an image with a non-root \
                 user."
            } else {
                "Correct the pod's manifest."
            };
            Explanation::unhealthy(pod, format!("{lead}{message}.")).fix(fix)
        }
    }
}

/// Explains a volume that cannot be mounted. `None` if there is no event about it.
pub(crate) fn explain_volume(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    if let Some(unbound) = unbound_claim(facts, pod) {
        return Some(unbound);
    }
    let event =
        facts.latest_event(pod, "FailedMount").or_else(|| facts.latest_event(pod, "FailedAttachVolume"))?;
    let lead = format!("{} cannot start its {}: ", named(pod), container.named());
    if let Some((what, fix)) = missing(facts, pod, container) {
        return Some(Explanation::unhealthy(pod, format!("{lead}{what}.")).fix(fix));
    }
    let summary = format!("{lead}{}.", quoted(event.text(&["message"])));
    Some(
        Explanation::unhealthy(pod, summary)
            .fix("Correct the volume in the pod's manifest, or the object that it refers to."),
    )
}

/// Explains a pod that waits for an unbound PersistentVolumeClaim.
pub(crate) fn unbound_claim(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    let references = references(pod);
    let mut claims = references.iter().filter(|it| it.kind == "PersistentVolumeClaim");
    let claim = claims.find_map(|it| {
        let claim = facts.find(it.kind, pod.namespace(), it.name)?;
        (claim.text(&["status", "phase"]) != "Bound").then_some(claim)
    })?;
    let summary = format!("{} is waiting for its volume.", named(pod));
    Some(Explanation::unhealthy(pod, summary).caused_by(generic::explain(facts, claim)))
}

/// Returns the first missing reference of a container, and the fix.
fn missing(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Option<(String, String)> {
    let namespace = pod.namespace();
    references(pod)
        .into_iter()
        .filter(|it| !it.optional && it.container.is_none_or(|name| name == container.name()))
        .find_map(|it| describe_missing(facts, namespace, &it))
}

fn describe_missing(
    facts: &ClusterFacts,
    namespace: &str,
    it: &ObjectReference<'_>,
) -> Option<(String, String)> {
    let how = &it.field;
    if facts.is_missing(it.kind, namespace, it.name) {
        let names = facts.in_namespace(it.kind, namespace).into_iter().map(Object::name);
        let near = similar::similar_name(it.name, names);
        let guess = near.map(|near| format!(" (but {near} does)")).unwrap_or_default();
        let what = format!("{how} refers to the {} {}, which does not exist{guess}", it.kind, it.name);
        let create = match it.kind {
            "PersistentVolumeClaim" => format!("apply a manifest for the {} {}", it.kind, it.name),
            _ => format!("create it with {}", create(facts, namespace, it)),
        };
        let fix = match near {
            Some(near) => format!("Change the name to {near} in the pod's manifest, or {create}."),
            None => format!("Correct the name in the pod's manifest, or {create}."),
        };
        return Some((what, fix));
    }
    let object = facts.find(it.kind, namespace, it.name)?;
    let keys = keys(object);
    let key = it.key.filter(|key| !keys.contains(key))?;
    let has = if keys.is_empty() { "has no keys".to_owned() } else { format!("only has {}", list(&keys)) };
    let what = format!("{how} refers to the key {key} of the {} {}, which {has}", it.kind, it.name);
    let fix = match similar::similar_name(key, keys.iter().copied()) {
        Some(near) => {
            format!("Change the key to {near} in the pod's manifest, or add {key} to the {}.", it.kind)
        }
        None => format!("Add the key {key} to the {}, or correct the key in the pod's manifest.", it.kind),
    };
    Some((what, fix))
}

fn create(facts: &ClusterFacts, namespace: &str, it: &ObjectReference<'_>) -> String {
    let word = if it.kind == "Secret" { "secret generic" } else { "configmap" };
    let key = it.key.unwrap_or("KEY");
    facts.command(namespace, format!("create {word} {} --from-literal {key}=VALUE", it.name))
}

/// The keys of a ConfigMap or Secret.
fn keys(object: &Object) -> Vec<&str> {
    let maps = ["data", "binaryData"].into_iter().filter_map(|field| object.get(&[field]));
    maps.filter_map(Value::as_object).flat_map(|map| map.keys().map(String::as_str)).collect()
}
