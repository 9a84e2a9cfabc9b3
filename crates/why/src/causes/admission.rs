//! Explains pods that the API server rejects: because of a quota, a limit range, Pod Security, or a
//! missing object.

use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::inline_message;

/// Explains why the pods of `object` cannot be created, from the API server's message.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object, message: &str) -> Explanation {
    let message = inline_message(message);
    // Omits the generated name of the pod, which does not exist.
    let cause = message.split_once(" is forbidden: ").map_or(message.as_str(), |(_, cause)| cause);
    let summary = format!("cannot create its pods: {cause}.");
    Explanation::unhealthy(object, summary).fix(suggest_fix(facts, object.namespace(), cause))
}

fn word_after<'a>(text: &'a str, before: &str) -> Option<&'a str> {
    let after = text.split_once(before)?.1;
    after.split([',', ':', ' ', '"']).find(|word| !word.is_empty())
}

fn suggest_fix(facts: &ClusterFacts, namespace: &str, cause: &str) -> String {
    if let Some(quota) = word_after(cause, "exceeded quota: ") {
        let edit = facts.command(namespace, format!("edit resourcequota {quota}"));
        return format!(
            "Raise the ResourceQuota with {edit}, or delete or shrink other pods in the namespace."
        );
    }
    if let Some((_, fields)) = cause.split_once("must specify ") {
        let fields = fields.split_once(" for").map_or(fields, |(fields, _)| fields);
        return format!("Set {fields} in the resources of each container, as the ResourceQuota requires.");
    }
    if cause.contains("violates PodSecurity") {
        return format!(
            "Correct these fields in the pod template, or ask the administrator of namespace {namespace} \
             to relax the label pod-security.kubernetes.io/enforce."
        );
    }
    if let Some(pod) = word_after(cause, "pod ").filter(|_| cause.contains(" does not belong to ")) {
        return format!("Free the name with {}.", facts.command(namespace, format!("delete pod {pod}")));
    }
    if let Some(claim) = word_after(cause, "its old claim ") {
        return format!("See what delays it with {}.", facts.command(namespace, format!("why pvc/{claim}")));
    }
    if cause.contains(" usage per ") {
        return "Set the resources of its containers within the LimitRange of the namespace.".to_owned();
    }
    if cause.contains("service account") || cause.contains("serviceaccount") {
        let name = word_after(cause, "serviceaccount \"").unwrap_or("NAME");
        let create = facts.command(namespace, format!("create serviceaccount {name}"));
        return format!("Create it with {create}, or correct serviceAccountName in the template.");
    }
    if cause.to_lowercase().contains("priorityclass") {
        return "Create the PriorityClass, or correct priorityClassName in the template.".to_owned();
    }
    "Correct the pod template, or change the policy that rejects it.".to_owned()
}
