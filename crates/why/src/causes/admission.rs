//! Explains pods that the API server rejects: because of a quota, a limit range, Pod Security, or a
//! missing object.

use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{named, quoted};

/// Explains why the pods of `object` cannot be created, from the API server's message.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object, message: &str) -> Explanation {
    let message = quoted(message);
    // Omits the generated name of the pod, which does not exist.
    let why = message.split_once(" is forbidden: ").map_or(message.as_str(), |(_, why)| why);
    let summary = format!("{} cannot create its pods: {why}.", named(object));
    Explanation::unhealthy(object, summary).fix(fix(facts, object.namespace(), why))
}

fn word<'a>(text: &'a str, before: &str) -> Option<&'a str> {
    let after = text.split_once(before)?.1;
    after.split([',', ':', ' ', '"']).find(|word| !word.is_empty())
}

fn fix(facts: &ClusterFacts, namespace: &str, why: &str) -> String {
    if let Some(quota) = word(why, "exceeded quota: ") {
        let edit = facts.command(namespace, format!("edit resourcequota {quota}"));
        return format!(
            "Raise the ResourceQuota with {edit}, or delete or shrink other pods in the namespace."
        );
    }
    if let Some((_, fields)) = why.split_once("must specify ") {
        let fields = fields.split_once(" for").map_or(fields, |(fields, _)| fields);
        return format!("Set {fields} in the resources of each container, as the ResourceQuota requires.");
    }
    if why.contains("violates PodSecurity") {
        return format!(
            "Correct these fields in the pod template, or ask the administrator of namespace {namespace} \
             to relax the label pod-security.kubernetes.io/enforce."
        );
    }
    if why.contains(" usage per ") {
        return "Set the resources of its containers within the LimitRange of the namespace.".to_owned();
    }
    if why.contains("service account") || why.contains("serviceaccount") {
        let name = word(why, "serviceaccount \"").unwrap_or("NAME");
        let create = facts.command(namespace, format!("create serviceaccount {name}"));
        return format!("Create it with {create}, or correct serviceAccountName in the template.");
    }
    if why.to_lowercase().contains("priorityclass") {
        return "Create the PriorityClass, or correct priorityClassName in the template.".to_owned();
    }
    "Correct the pod template, or change the policy that rejects it.".to_owned()
}
