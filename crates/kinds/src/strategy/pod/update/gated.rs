//! Validates updates of a pod with scheduling gates: its node selection may become narrower, but
//! not wider.

use serde_json::{Map, Value};
use xebec_api::error::FieldError;

use crate::field_ref::FieldRef;

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// Validates changes of the node selection.
pub(super) fn validate(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let selector = new.key("nodeSelector");
    let is_kept = |(key, value): &(&str, FieldRef<'_>)| selector.key(key).value == value.value;
    if !old.key("nodeSelector").entries().iter().all(is_kept) {
        let why = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
        errors.push(selector.invalid(why));
    }
    validate_affinity(&required_affinity(new), &required_affinity(old), errors);
}

/// Removes the fields that [`validate`] checks from a spec.
pub(super) fn remove(spec: &mut Map<String, Value>) {
    spec.remove("nodeSelector");
    if let Some(affinity) = spec.get_mut("affinity").and_then(Value::as_object_mut) {
        affinity.remove("nodeAffinity");
    }
}

fn required_affinity<'a>(spec: &FieldRef<'a>) -> FieldRef<'a> {
    spec.key("affinity").key("nodeAffinity").key(REQUIRED)
}

/// Terms are alternatives, so an additional one would allow more nodes. Additional requirements in a
/// term allow fewer.
fn validate_affinity(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (after, before) = (new.items("nodeSelectorTerms"), old.items("nodeSelectorTerms"));
    if !before.is_empty() && after.len() != before.len() {
        let why = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        return errors.push(new.key("nodeSelectorTerms").invalid(why));
    }
    for (after, _) in after.iter().zip(&before).filter(|(after, before)| !only_adds(after, before)) {
        errors.push(after.invalid("only additions are allowed (no mutations or deletions)"));
    }
}

fn only_adds(new: &FieldRef<'_>, old: &FieldRef<'_>) -> bool {
    let requirements = ["matchExpressions", "matchFields"];
    // A term without requirements matches no node.
    let is_empty = |term: &FieldRef<'_>| requirements.iter().all(|field| term.key(field).is_empty());
    let keeps = |field: &&str| {
        let (new, old) = (new.items(field), old.items(field));
        new.len() >= old.len() && new.iter().zip(&old).all(|(new, old)| new.value == old.value)
    };
    if is_empty(old) { is_empty(new) } else { requirements.iter().all(keeps) }
}
