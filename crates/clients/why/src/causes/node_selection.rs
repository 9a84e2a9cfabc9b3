//! Explains a pod whose nodeSelector or node affinity matches no node. Labels that identify a node,
//! such as its name, zone or operating system, are never suggested for a change.

use xebec_apimachinery::object::Object;
use xebec_model::node_selector::NODE_SELECTOR_TERMS;
use xebec_model::node_selector_requirement::{KEY, OPERATOR, VALUES};
use xebec_model::node_selector_term::{MATCH_EXPRESSIONS, MATCH_FIELDS};
use xebec_model::pod::spec::affinity::node_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION;
use xebec_model::{NodeSelectorRequirement, NodeSelectorTerm, pod};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::similar;
use crate::wording::{alternatives, label_pairs, list};

/// Returns the unmatched requirement, as the end of a sentence about the pod, and the fix. `candidates`
/// lists the nodes that satisfy all other requirements.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, candidates: &[&str]) -> (String, String) {
    let pairs: Vec<(&str, &str)> = pod::spec::NODE_SELECTOR.get(pod).collect();
    let is_on_any_node =
        |pair: &(&str, &str)| facts.objects("Node").any(|node| node.labels().any(|label| label == *pair));
    let missing: Vec<(&str, &str)> = pairs.iter().copied().filter(|pair| !is_on_any_node(pair)).collect();
    let terms = NODE_SELECTOR_TERMS.get(REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION.get(pod));
    match (missing.first(), pairs.is_empty()) {
        (Some((key, value)), _) => {
            let summary =
                format!("its nodeSelector requires {}, which no node has", list(&label_pairs(&missing)));
            (summary, suggest_fix(facts, key, value, &missing, candidates))
        }
        (None, false) if terms.is_empty() => (
            format!("its nodeSelector requires {}, and no node has all of them", list(&label_pairs(&pairs))),
            "Remove one of them from the nodeSelector.".to_owned(),
        ),
        _ => (
            format!("its node affinity requires {}, which no node satisfies", format_terms(terms)),
            "Change the affinity, or label a node so that it matches.".to_owned(),
        ),
    }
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
            format!(
                "Label a suitable node, for example with `xctl label node {node} {}`, or change the \
                 nodeSelector.",
                label_pairs(missing).join(" ")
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

/// Formats the terms as `disk In ssd or nvme`.
fn format_terms<'a>(terms: impl Iterator<Item = &'a NodeSelectorTerm>) -> String {
    let format_expression = |expression: &NodeSelectorRequirement| {
        let values: Vec<&str> = VALUES.get(expression).collect();
        let words = [KEY.get(expression), OPERATOR.text(expression), &alternatives(&values)].join(" ");
        words.trim_end().to_owned()
    };
    let term = |term: &NodeSelectorTerm| {
        let all = MATCH_EXPRESSIONS.get(term).chain(MATCH_FIELDS.get(term));
        list(&all.map(format_expression).collect::<Vec<_>>())
    };
    alternatives(&terms.map(term).collect::<Vec<_>>())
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
