//! Applies the RuntimeClass of a new pod: its overhead, node selector and tolerations. The class
//! must exist.
//!
//! The rules are those of the admission plugin RuntimeClass. The node checks whether it has the
//! handler.

use std::cmp::Ordering;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::Entries;
use xebec_model::pod::spec;
use xebec_model::runtime_class::{SCHEDULING, overhead, scheduling};
use xebec_model::toleration_spec::{EFFECT, KEY, OPERATOR, TOLERATION_SECONDS, VALUE};
use xebec_model::{TaintEffect, TolerationSpec};

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

const CLASSES: &str = "node.k8s.io/runtimeclasses";
/// A pod can have thousands of tolerations. Only this many of the last ones are compared with all others.
const MAX_COMPARED_TOLERATIONS: usize = 64;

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
    let class = match spec::RUNTIME_CLASS_NAME.find(pod) {
        None => Object::default(),
        Some(name) => match lookup::try_find(admission.state, CLASSES, "", name)? {
            Some(class) => class,
            None => return refused(pod, &format!("RuntimeClass {name:?} not found")),
        },
    };
    if let Err(detail) = set_overhead(pod, &class) {
        return refused(pod, detail);
    }
    merge_node_selector(pod, &class).map_err(|detail| forbidden(row, pod.name(), &detail))?;
    if let Some(tolerations) = merged_tolerations(pod, &class) {
        spec::TOLERATIONS.set(pod, tolerations);
    }
    Ok(())
}

/// Sets the overhead. A pod may only specify the same overhead as the class.
fn set_overhead(pod: &mut Object, class: &Object) -> Result<(), &'static str> {
    let own = spec::OVERHEAD.get(pod);
    let fixed = overhead::POD_FIXED.get(class);
    if fixed.is_empty() {
        return if own.is_empty() {
            Ok(())
        } else {
            Err("Pod Overhead set without corresponding RuntimeClass defined Overhead")
        };
    }
    if !own.is_empty() && !are_equal(&own, &fixed) {
        return Err("Pod's Overhead doesn't match RuntimeClass's defined Overhead");
    }
    overhead::POD_FIXED.copy_to(class, spec::OVERHEAD, pod);
    Ok(())
}

/// Whether two maps have equal quantities, independent of notation.
fn are_equal(one: &Entries<'_, Quantity>, other: &Entries<'_, Quantity>) -> bool {
    let order = |name| one.get(name)?.partial_cmp(&other.get(name)?);
    one.len() == other.len() && one.keys().all(|name| order(name) == Some(Ordering::Equal))
}

/// Adds the class's node selector to the pod's. They must not contradict each other.
fn merge_node_selector(pod: &mut Object, class: &Object) -> Result<(), String> {
    for (label, value) in scheduling::NODE_SELECTOR.get(class) {
        if let Some(own) = spec::NODE_SELECTOR.get(pod).get(label).filter(|own| *own != value) {
            return Err(format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{label}] = {value}; pod.spec.nodeSelector[{label}] = {own}"
            ));
        }
        spec::NODE_SELECTOR.insert(pod, label, value);
    }
    Ok(())
}

/// The tolerations of the pod and the class, without those that another makes redundant. `None` if the class says
/// nothing about scheduling.
fn merged_tolerations(pod: &Object, class: &Object) -> Option<Vec<TolerationSpec>> {
    SCHEDULING.find(class)?;
    let needed = scheduling::TOLERATIONS.get(class);
    let all: Vec<_> = spec::TOLERATIONS.get(pod).chain(needed).collect();
    let first_compared = all.len().saturating_sub(MAX_COMPARED_TOLERATIONS);
    let is_redundant = |index: usize| {
        // Of two that cover each other, the first stays.
        (first_compared..all.len())
            .any(|other| covers(all[other], all[index]) && (other < index || !covers(all[index], all[other])))
    };
    Some((0..all.len()).filter(|index| !is_redundant(*index)).map(|index| all[index].clone()).collect())
}

/// Whether `wide` tolerates everything that `narrow` tolerates.
fn covers(wide: &TolerationSpec, narrow: &TolerationSpec) -> bool {
    let exists = OPERATOR.get(wide) == "Exists";
    let seconds = |toleration| TOLERATION_SECONDS.find(toleration);
    // Without `tolerationSeconds` it tolerates the taint forever.
    let lasts = !EFFECT.is(wide, TaintEffect::NoExecute)
        || seconds(wide).is_none_or(|wide| seconds(narrow).is_some_and(|narrow| narrow <= wide));
    wide == narrow
        || ((KEY.get(wide) == KEY.get(narrow) || exists && KEY.get(wide).is_empty())
            && (EFFECT.text(wide) == EFFECT.text(narrow) || EFFECT.text(wide).is_empty())
            && lasts
            && (exists || OPERATOR.get(narrow) != "Exists" && VALUE.get(wide) == VALUE.get(narrow)))
}
