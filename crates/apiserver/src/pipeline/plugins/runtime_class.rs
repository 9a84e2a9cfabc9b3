//! Applies the RuntimeClass of a new pod: its overhead, node selector and tolerations. The class
//! must exist.
//!
//! The rules are those of the admission plugin RuntimeClass. The node checks whether it has the
//! handler.

use std::cmp::Ordering;

use serde_json::{Map, Value};
use xebec_api::error::ApiError;
use xebec_api::object::{Object, list};
use xebec_api::quantity::Quantity;
use xebec_state::Key;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::codec;

const CLASSES: &str = "node.k8s.io/runtimeclasses";

/// Applies the class to a new pod, or refuses the pod.
pub(crate) fn apply(
    admission: &AdmissionContext<'_>,
    pod: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    if old.is_some() || row.storage_name() != "pods" {
        return Ok(());
    }
    let refused =
        |pod: &Object, detail: &str| Err(forbidden(row, pod.name(), &format!("pod rejected: {detail}")));
    let class = match pod.get(&["spec", "runtimeClassName"]).and_then(Value::as_str) {
        None => Object::default(),
        Some(name) => match admission.state.get(&Key::new(CLASSES, "", name)) {
            Some(entry) => codec::decode(entry)?,
            None => return refused(pod, &format!("RuntimeClass {name:?} not found")),
        },
    };
    if let Err(detail) = set_overhead(pod, &class) {
        return refused(pod, detail);
    }
    match merged_node_selector(pod, &class) {
        Ok(Some(selector)) => pod.set(&["spec", "nodeSelector"], selector),
        Ok(None) => {}
        Err(detail) => return Err(forbidden(row, pod.name(), &detail)),
    }
    if let Some(tolerations) = merged_tolerations(pod, &class) {
        pod.set(&["spec", "tolerations"], tolerations);
    }
    Ok(())
}

/// Sets the overhead. A pod may only specify the same overhead as the class.
fn set_overhead(pod: &mut Object, class: &Object) -> Result<(), &'static str> {
    const FIELD: &[&str] = &["spec", "overhead"];
    let amounts = |object: &Object, path: &[&str]| {
        object.get(path).and_then(Value::as_object).filter(|amounts| !amounts.is_empty()).cloned()
    };
    let own = amounts(pod, FIELD);
    let Some(overhead) = amounts(class, &["overhead", "podFixed"]) else {
        return match own {
            Some(_) => Err("Pod Overhead set without corresponding RuntimeClass defined Overhead"),
            None => Ok(()),
        };
    };
    if own.is_some_and(|own| !are_equal(&own, &overhead)) {
        return Err("Pod's Overhead doesn't match RuntimeClass's defined Overhead");
    }
    pod.set(FIELD, overhead);
    Ok(())
}

/// Whether two maps have equal quantities, independent of notation.
fn are_equal(one: &Map<String, Value>, other: &Map<String, Value>) -> bool {
    let is_same = |(name, value): (&String, &Value)| {
        let (value, other) = (Quantity::from_json(value), other.get(name).and_then(Quantity::from_json));
        value.is_some() && value.partial_cmp(&other) == Some(Ordering::Equal)
    };
    one.len() == other.len() && one.iter().all(is_same)
}

/// Merges the node selectors of the pod and the class. They must not contradict each other.
fn merged_node_selector(pod: &Object, class: &Object) -> Result<Option<Map<String, Value>>, String> {
    let Some(needed) = class.get(&["scheduling", "nodeSelector"]).and_then(Value::as_object) else {
        return Ok(None);
    };
    let own = pod.get(&["spec", "nodeSelector"]).and_then(Value::as_object);
    let mut merged = own.cloned().unwrap_or_default();
    for (label, value) in needed {
        let before = merged.insert(label.clone(), value.clone());
        if let Some(own) = before.filter(|before| before != value) {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            return Err(format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{label}] = {}; pod.spec.nodeSelector[{label}] = {}",
                text(value),
                text(&own)
            ));
        }
    }
    Ok((!merged.is_empty()).then_some(merged))
}

/// Merges the tolerations of the pod and the class, without those that the other has made redundant. `None` if
/// the class has none. A pod's own are not compared with each other, because it can have thousands.
fn merged_tolerations(pod: &Object, class: &Object) -> Option<Vec<Value>> {
    let needed: Vec<&Value> = list(class, &["scheduling", "tolerations"]).collect();
    if needed.is_empty() {
        return None;
    }
    let is_widened = |own: &Value| needed.iter().any(|other| *other != own && covers(other, own));
    let mut merged: Vec<Value> =
        list(pod, &["spec", "tolerations"]).filter(|own| !is_widened(own)).cloned().collect();
    for toleration in &needed {
        if !is_widened(toleration) && !merged.iter().any(|other| covers(other, toleration)) {
            merged.push((*toleration).clone());
        }
    }
    Some(merged)
}

/// Whether `wide` tolerates everything that `narrow` tolerates.
fn covers(wide: &Value, narrow: &Value) -> bool {
    let text = |toleration: &Value, field: &str| {
        toleration.get(field).and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let exists = text(wide, "operator") == "Exists";
    let same = |field: &str| text(wide, field) == text(narrow, field);
    let seconds = |toleration: &Value| toleration.get("tolerationSeconds").and_then(Value::as_i64);
    // Without `tolerationSeconds` it tolerates the taint forever.
    let lasts = text(wide, "effect") != "NoExecute"
        || seconds(wide).is_none_or(|wide| seconds(narrow).is_some_and(|narrow| narrow <= wide));
    wide == narrow
        || ((same("key") || exists && text(wide, "key").is_empty())
            && (same("effect") || text(wide, "effect").is_empty())
            && lasts
            && (exists || text(narrow, "operator") != "Exists" && same("value")))
}
