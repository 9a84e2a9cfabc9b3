//! Warns about deprecated node labels.

use crate::field_ref::FieldRef;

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
pub(super) fn check_label(path: &str, label: &str, warnings: &mut Vec<String>) {
    if let Some((_, successor)) = LABELS.iter().find(|(old, _)| *old == label) {
        let advice = if successor.is_empty() { String::new() } else { format!(": use {successor:?}") };
        warnings.push(format!("{path}: the node label {label:?} is deprecated{advice}"));
    }
}

/// Checks a map that selects nodes by label.
pub(super) fn check_selector(selector: &FieldRef<'_>, warnings: &mut Vec<String>) {
    for (label, _) in selector.entries() {
        check_label(&selector.path, label, warnings);
    }
}

/// Checks the keys of the expressions in the field `name`.
pub(super) fn check_expressions(term: &FieldRef<'_>, name: &str, warnings: &mut Vec<String>) {
    for expression in term.items(name) {
        let key = expression.key("key");
        check_label(&key.path, key.text(), warnings);
    }
}
