//! Explains a container that cannot start because its environment or a volume refers to a missing
//! ConfigMap, Secret or key. Output contains names and keys, but never values.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_messages::container_start::StartProblem;
use xebec_model::pod::phase;
use xebec_model::{PodPhase, event};

use super::unbound_claim;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::pod_references::{ObjectReference, certificate_secrets, data_keys, references};
use crate::explanation::Explanation;
use crate::similar;
use crate::wording::{inline_message, list};

/// The kinds and names of the objects that a namespace lacks for its pending pods and its Ingresses.
#[must_use]
pub fn missing_objects(facts: &ClusterFacts, namespace: &str) -> BTreeSet<(&'static str, String)> {
    let pending =
        facts.in_namespace("Pod", namespace).into_iter().filter(|pod| phase(pod) == PodPhase::Pending);
    let of_pods = pending.flat_map(references).filter(|it| !it.optional).map(|it| (it.kind, it.name));
    let of_ingresses = facts.in_namespace("Ingress", namespace).into_iter().flat_map(certificate_secrets);
    let needed = of_pods.chain(of_ingresses.map(|name| ("Secret", name)));
    let missing = needed.filter(|(kind, name)| facts.is_missing(kind, namespace, name));
    missing.map(|(kind, name)| (kind, name.to_owned())).collect()
}

/// Explains a container whose environment refers to a missing object or key.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let message = inline_message(container.waiting_message());
    let fix = match StartProblem::parse(&message) {
        Some(StartProblem::RunsAsRoot) => {
            "Set securityContext.runAsUser to a number other than 0, or use an image with a non-root user."
        }
        Some(StartProblem::InvalidImageUser) => {
            "Set securityContext.runAsUser and runAsGroup, or build the image with another USER."
        }
        _ => "Correct the pod's manifest.",
    };
    explain_missing_or(facts, pod, container, message, fix)
}

/// Explains a volume that cannot be mounted. `None` if there is no event about it.
pub(crate) fn explain_volume(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    if let Some(unbound) = unbound_claim::explain_pod(facts, pod) {
        return Some(unbound);
    }
    let event =
        facts.latest_event(pod, "FailedMount").or_else(|| facts.latest_event(pod, "FailedAttachVolume"))?;
    let fix = "Correct the volume in the pod's manifest, or the object that it refers to.";
    Some(explain_missing_or(facts, pod, container, inline_message(event::MESSAGE.get(event)), fix))
}

/// Explains the first missing reference of a container. If none is missing, quotes the node's `message` and
/// suggests `fix`.
fn explain_missing_or(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    message: String,
    fix: &str,
) -> Explanation {
    let is_needed = |reference: &&ObjectReference<'_>| {
        !reference.optional && reference.container.is_none_or(|name| name == container.name())
    };
    let missing =
        references(pod).iter().filter(is_needed).find_map(|it| describe_missing(facts, pod.namespace(), it));
    let (cause, fix) = missing.unwrap_or_else(|| (message, fix.to_owned()));
    Explanation::unhealthy(pod, format!("cannot start its {}: {cause}.", container.description())).fix(fix)
}

/// The cause and the fix, if the object or the key of a reference is missing.
fn describe_missing(
    facts: &ClusterFacts,
    namespace: &str,
    reference: &ObjectReference<'_>,
) -> Option<(String, String)> {
    let ObjectReference { kind, name, field: origin, .. } = reference;
    if facts.is_missing(kind, namespace, name) {
        let names = facts.in_namespace(kind, namespace).into_iter().map(Object::name);
        let suggestion = similar::similar_name(name, names);
        if suggestion.is_none()
            && let Some(namesake) = facts.objects(kind).find(|known| known.name() == *name)
        {
            let cause = format!(
                "{origin} refers to the {kind} {name}, which is in namespace {}",
                namesake.namespace()
            );
            return Some((
                cause,
                format!("Create it in {namespace} too, because a pod can only use those of its own."),
            ));
        }
        let hint = suggestion.map(|suggestion| format!(" (but {suggestion} does)")).unwrap_or_default();
        let cause = format!("{origin} refers to the {kind} {name}, which does not exist{hint}");
        let create = match *kind {
            "PersistentVolumeClaim" => format!("apply a manifest for the {kind} {name}"),
            _ => format!("create it with {}", create_command(facts, namespace, reference)),
        };
        let fix = match suggestion {
            Some(suggestion) => {
                format!("Change the name to {suggestion} in the pod's manifest, or {create}.")
            }
            None => format!("Correct the name in the pod's manifest, or {create}."),
        };
        return Some((cause, fix));
    }
    let object = facts.find(kind, namespace, name)?;
    let keys: Vec<&str> = data_keys(object).collect();
    let key = reference.key.filter(|key| !keys.contains(key))?;
    let existing_keys =
        if keys.is_empty() { "has no keys".to_owned() } else { format!("only has {}", list(&keys)) };
    let cause = format!("{origin} refers to the key {key} of the {kind} {name}, which {existing_keys}");
    let fix = match similar::similar_name(key, keys.iter().copied()) {
        Some(suggestion) => {
            format!("Change the key to {suggestion} in the pod's manifest, or add {key} to the {kind}.")
        }
        None => format!("Add the key {key} to the {kind}, or correct the key in the pod's manifest."),
    };
    Some((cause, fix))
}

fn create_command(facts: &ClusterFacts, namespace: &str, reference: &ObjectReference<'_>) -> String {
    let subcommand = if reference.kind == "Secret" { "secret generic" } else { "configmap" };
    let key = reference.key.unwrap_or("KEY");
    facts.command(namespace, format!("create {subcommand} {} --from-literal {key}=VALUE", reference.name))
}
