//! Warns about deprecated node labels.

use xebec_model::field::{Map, Text};
use xebec_model::{NodeSelectorTerm, node_selector_requirement, node_selector_term};

use crate::field_ref::{FieldRef, PathText};

const LABELS: [(&str, &str); 8] = [
    ("app.kubernetes.io/created-by", ""),
    ("beta.kubernetes.io/arch", "kubernetes.io/arch"),
    ("beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"),
    ("beta.kubernetes.io/os", "kubernetes.io/os"),
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
    ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"),
    ("node-role.kubernetes.io/master", "node-role.kubernetes.io/control-plane"),
    ("scheduler.alpha.kubernetes.io/preferAvoidPods", ""),
];

/// Warns about a deprecated label at a path.
fn check_label(path: &PathText, label: &str, warnings: &mut Vec<String>) {
    if let Some((_, successor)) = LABELS.iter().find(|(old, _)| *old == label) {
        let advice = if successor.is_empty() { String::new() } else { format!(": use {successor:?}") };
        warnings.push(format!("{path}: the node label {label:?} is deprecated{advice}"));
    }
}

/// Checks a map that selects nodes by label.
pub(super) fn check_selector(selector: &FieldRef<'_, Map<Text>>, warnings: &mut Vec<String>) {
    for (label, _) in selector.entries() {
        check_label(&selector.path, label, warnings);
    }
}

/// Checks a field that names a label.
pub(super) fn check_key(key: &FieldRef<'_, Text>, warnings: &mut Vec<String>) {
    check_label(&key.path, key.text(), warnings);
}

/// Checks the keys of a term's expressions.
pub(super) fn check_term(term: &FieldRef<'_, NodeSelectorTerm>, warnings: &mut Vec<String>) {
    for expression in term.items(node_selector_term::MATCH_EXPRESSIONS) {
        check_key(&expression.at(node_selector_requirement::KEY), warnings);
    }
}
