//! Explains a pod whose nodeSelector or node affinity matches no node. Labels that identify a node,
//! such as its name, zone or operating system, are never suggested for a change.

use serde_json::Value;
use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{items, object_items, text};
use crate::similar;
use crate::wording::{alternatives, list};

/// Returns the unmatched requirement, as the end of a sentence about the pod, and the fix. `candidates`
/// lists the nodes that satisfy all other requirements.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, candidates: &[&str]) -> (String, String) {
    let pairs: Vec<(&str, &str)> = pod.text_map(&["spec", "nodeSelector"]).collect();
    let is_on_any_node =
        |pair: &(&str, &str)| facts.objects("Node").any(|node| node.labels().any(|label| label == *pair));
    let missing: Vec<(&str, &str)> = pairs.iter().copied().filter(|pair| !is_on_any_node(pair)).collect();
    match (missing.first(), pairs.is_empty()) {
        (Some((key, value)), _) => {
            let summary = format!("its nodeSelector requires {}, which no node has", format_labels(&missing));
            (summary, suggest_fix(facts, key, value, &missing, candidates))
        }
        (None, false) if !has_affinity(pod) => (
            format!("its nodeSelector requires {}, and no node has all of them", format_labels(&pairs)),
            "Remove one of them from the nodeSelector.".to_owned(),
        ),
        _ => (
            format!("its node affinity requires {}, which no node satisfies", format_terms(pod)),
            "Change the affinity, or label a node so that it matches.".to_owned(),
        ),
    }
}

fn format_labels(pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    list(&pairs)
}

fn suggest_fix(
    facts: &ClusterFacts,
    key: &str,
    value: &str,
    missing: &[(&str, &str)],
    candidates: &[&str],
) -> String {
    let mut existing_values: Vec<&str> = facts
        .objects("Node")
        .flat_map(Object::labels)
        .filter(|label| label.0 == key)
        .map(|label| label.1)
        .collect();
    existing_values.sort_unstable();
    existing_values.dedup();
    if is_system_label(key) && existing_values.is_empty() {
        return format!(
            "Remove {key} from the nodeSelector, because the nodes of this cluster do not have that label."
        );
    }
    if !existing_values.is_empty() {
        let suggestion = similar::similar_name(value, existing_values.iter().copied())
            .map_or_else(|| alternatives(&existing_values), str::to_owned);
        return format!("Change {key} to {suggestion} in the nodeSelector.");
    }
    match candidates.first() {
        Some(node) => {
            let pairs: Vec<String> = missing.iter().map(|(key, value)| format!("{key}={value}")).collect();
            format!(
                "Label a suitable node, for example with `xctl label node {node} {}`, or change the \
                 nodeSelector.",
                pairs.join(" ")
            )
        }
        None => "Change the nodeSelector, or add a node with that label.".to_owned(),
    }
}

/// Whether the cluster sets a label itself. Some label prefixes of Kubernetes are for users.
fn is_system_label(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_under = |parent: &str| domain == parent || domain.ends_with(&format!(".{parent}"));
    let is_for_users = domain == "node-role.kubernetes.io" || domain == "node-restriction.kubernetes.io";
    (is_under("kubernetes.io") || is_under("k8s.io")) && !is_for_users
}

const REQUIRED_TERMS_PATH: [&str; 5] = [
    "spec",
    "affinity",
    "nodeAffinity",
    "requiredDuringSchedulingIgnoredDuringExecution",
    "nodeSelectorTerms",
];

fn has_affinity(pod: &Object) -> bool {
    object_items(pod, &REQUIRED_TERMS_PATH).next().is_some()
}

/// Formats the terms as `disk In ssd or nvme`.
fn format_terms(pod: &Object) -> String {
    let format_expression = |expression: &Value| {
        let values: Vec<&str> = items(expression, "/values").filter_map(Value::as_str).collect();
        let words =
            [text(expression, "/key"), text(expression, "/operator"), &alternatives(&values)].join(" ");
        words.trim_end().to_owned()
    };
    let term = |term: &Value| {
        let all = items(term, "/matchExpressions").chain(items(term, "/matchFields"));
        list(&all.map(format_expression).collect::<Vec<_>>())
    };
    alternatives(&object_items(pod, &REQUIRED_TERMS_PATH).map(term).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_system_labels_from_user_labels() {
        for key in ["kubernetes.io/hostname", "topology.kubernetes.io/zone", "node.k8s.io/x"] {
            assert!(is_system_label(key), "{key}");
        }
        for key in ["disk", "example.com/disk", "node-role.kubernetes.io/db", "notkubernetes.io/x"] {
            assert!(!is_system_label(key), "{key}");
        }
    }
}
