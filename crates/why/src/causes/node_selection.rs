//! Explains a pod whose nodeSelector or node affinity matches no node. Labels that identify a node,
//! such as its name, zone or operating system, are never suggested for a change.

use serde_json::Value;
use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{items, items_of, text};
use crate::similar;
use crate::wording::{either, list};

/// Returns the unmatched requirement, as the end of a sentence about the pod, and the fix. `free`
/// lists the nodes that satisfy all other requirements.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, free: &[&str]) -> (String, String) {
    let pairs: Vec<(&str, &str)> = pod.text_map(&["spec", "nodeSelector"]).collect();
    let has =
        |pair: &(&str, &str)| facts.objects("Node").any(|node| node.labels().any(|label| label == *pair));
    let missing: Vec<(&str, &str)> = pairs.iter().copied().filter(|pair| !has(pair)).collect();
    match (missing.first(), pairs.is_empty()) {
        (Some((key, value)), _) => {
            let summary = format!("its nodeSelector requires {}, which no node has", written(&missing));
            (summary, correct(facts, key, value, &missing, free))
        }
        (None, false) if !has_affinity(pod) => (
            format!("its nodeSelector requires {}, and no node has all of them", written(&pairs)),
            "Remove one of them from the nodeSelector.".to_owned(),
        ),
        _ => (
            format!("its node affinity requires {}, which no node satisfies", terms(pod)),
            "Change the affinity, or label a node so that it matches.".to_owned(),
        ),
    }
}

fn written(pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    list(&pairs)
}

fn correct(facts: &ClusterFacts, key: &str, value: &str, missing: &[(&str, &str)], free: &[&str]) -> String {
    let mut known: Vec<&str> = facts
        .objects("Node")
        .flat_map(Object::labels)
        .filter(|label| label.0 == key)
        .map(|label| label.1)
        .collect();
    known.sort_unstable();
    known.dedup();
    if is_identity(key) && known.is_empty() {
        return format!(
            "Remove {key} from the nodeSelector, because the nodes of this cluster do not have that label."
        );
    }
    if !known.is_empty() {
        let near =
            similar::similar_name(value, known.iter().copied()).map_or_else(|| either(&known), str::to_owned);
        return format!("Change {key} to {near} in the nodeSelector.");
    }
    match free.first() {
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
fn is_identity(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_own = |own: &str| domain == own || domain.ends_with(&format!(".{own}"));
    let is_for_users = domain == "node-role.kubernetes.io" || domain == "node-restriction.kubernetes.io";
    (is_own("kubernetes.io") || is_own("k8s.io")) && !is_for_users
}

const REQUIRED: [&str; 5] = [
    "spec",
    "affinity",
    "nodeAffinity",
    "requiredDuringSchedulingIgnoredDuringExecution",
    "nodeSelectorTerms",
];

fn has_affinity(pod: &Object) -> bool {
    items_of(pod, &REQUIRED).next().is_some()
}

/// Formats the terms as `disk In ssd or nvme`.
fn terms(pod: &Object) -> String {
    let one = |expression: &Value| {
        let values: Vec<&str> = items(expression, "/values").filter_map(Value::as_str).collect();
        let words = [text(expression, "/key"), text(expression, "/operator"), &either(&values)].join(" ");
        words.trim_end().to_owned()
    };
    let term = |term: &Value| {
        let all = items(term, "/matchExpressions").chain(items(term, "/matchFields"));
        list(&all.map(one).collect::<Vec<_>>())
    };
    either(&items_of(pod, &REQUIRED).map(term).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_is_stays_as_it_is() {
        for key in ["kubernetes.io/hostname", "topology.kubernetes.io/zone", "node.k8s.io/x"] {
            assert!(is_identity(key), "{key}");
        }
        for key in ["disk", "example.com/disk", "node-role.kubernetes.io/db", "notkubernetes.io/x"] {
            assert!(!is_identity(key), "{key}");
        }
    }
}
