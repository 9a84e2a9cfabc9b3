//! Validates updates of a pod with scheduling gates: its node selection may become narrower, but
//! not wider.

use xebec_apimachinery::error::FieldError;
use xebec_model::field::{Field, List};
use xebec_model::pod_spec::affinity::node_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_NODES;
use xebec_model::{
    NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PodSpec, node_selector, node_selector_term,
    pod_spec,
};

use crate::field_ref::FieldRef;

/// Validates changes of the node selection.
pub(super) fn validate(
    new: &FieldRef<'_, PodSpec>,
    old: &FieldRef<'_, PodSpec>,
    errors: &mut Vec<FieldError>,
) {
    let selector = new.at(pod_spec::NODE_SELECTOR);
    let given = new.get(pod_spec::NODE_SELECTOR);
    if old.get(pod_spec::NODE_SELECTOR).any(|(key, value)| given.get(key) != Some(value)) {
        let why = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
        errors.push(selector.invalid(why));
    }
    validate_affinity(&new.at(REQUIRED_NODES), &old.at(REQUIRED_NODES), errors);
}

/// Removes the fields that [`validate`] checks from a spec.
pub(super) fn remove(spec: &mut PodSpec) {
    pod_spec::NODE_SELECTOR.remove(spec);
    pod_spec::affinity::NODE_AFFINITY.remove(spec);
}

/// Terms are alternatives, so an additional one would allow more nodes. Additional requirements in a
/// term allow fewer.
fn validate_affinity(
    new: &FieldRef<'_, NodeSelector>,
    old: &FieldRef<'_, NodeSelector>,
    errors: &mut Vec<FieldError>,
) {
    let after = new.items(node_selector::NODE_SELECTOR_TERMS);
    let before = old.items(node_selector::NODE_SELECTOR_TERMS);
    if !before.is_empty() && after.len() != before.len() {
        let why = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        return errors.push(new.at(node_selector::NODE_SELECTOR_TERMS).invalid(why));
    }
    for (after, _) in
        after.iter().zip(&before).filter(|(after, before)| !only_adds(after.part(), before.part()))
    {
        errors.push(after.invalid("only additions are allowed (no mutations or deletions)"));
    }
}

fn only_adds(new: &NodeSelectorTerm, old: &NodeSelectorTerm) -> bool {
    let requirements = [node_selector_term::MATCH_EXPRESSIONS, node_selector_term::MATCH_FIELDS];
    // A term without requirements matches no node.
    let is_empty = |term| requirements.iter().all(|field| field.get(term).is_empty());
    let keeps = |field: &Field<_, List<NodeSelectorRequirement>>| {
        field.get(new).take(field.get(old).len()).eq(field.get(old))
    };
    if is_empty(old) { is_empty(new) } else { requirements.iter().all(keeps) }
}
