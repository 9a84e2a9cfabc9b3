//! Stage 8: enforces ResourceQuotas.
//!
//! The usage of the namespace is counted from the state that the write is decided on. The same
//! transaction writes it to the quota's status, so the second of two concurrent writes is decided
//! again. Only the resources that the object uses are counted.

mod measured_objects;

use std::sync::Arc;

use xebec_admission::quota::{self, QuotaMeter, sum_usage};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_kinds::admission::resource_list::ResourceList;
use xebec_messages::pod_rejection::EXCEEDED_QUOTA;
use xebec_state::{Key, Precondition};

pub(crate) use self::measured_objects::MeasuredObjects;
use super::{AdmissionContext, forbidden};
use crate::long_work;
use crate::object_rules::allocation::Allocation;
use crate::store::{codec, lookup};

pub(super) const QUOTAS: &str = "resourcequotas";
const DEVICE_CLASSES: &str = "resource.k8s.io/deviceclasses";

/// The conditions and operations that update the quotas; empty if no quota counts the object.
pub(crate) fn charge(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<Allocation, ApiError> {
    let row = &admission.target.row;
    let namespace = admission.target.namespace.as_str();
    let mut charged = Allocation::default();
    if !row.namespaced || old.is_some_and(|old| !quota::may_use_more(row, old, new)) {
        return Ok(charged);
    }
    for (_, name, entry) in admission.state.list(QUOTAS, Some(namespace)) {
        let mut quota = codec::decode(entry)?;
        if !quota::counts_kind(&quota, row) || !quota::covers(&quota, row, new) {
            continue;
        }
        let is_new_pod = old.is_none() && row.storage_name() == "pods";
        if let Some(detail) = quota::missing_resources(&quota, new)
            && is_new_pod
        {
            return Err(forbidden(row, new.name(), &format!("failed quota: {name}: {detail}")));
        }
        // A small request can get here, and the namespace can be large.
        if let Some(used) = long_work::run(true, || count_with_write(admission, &quota, new, old))? {
            let key = Key::new(QUOTAS, namespace, name);
            quota::set_used(&mut quota, &used);
            charged.preconditions.push(Precondition::AtRevision(key.clone(), entry.revision));
            charged.operations.push(codec::put(key, &quota));
        }
    }
    Ok(charged)
}

/// The usage of a quota after the write. `None` if the write adds nothing to it.
fn count_with_write(
    admission: &AdmissionContext<'_>,
    quota: &Object,
    new: &Object,
    old: Option<&Object>,
) -> Result<Option<ResourceList>, ApiError> {
    let AdmissionContext { state, target, .. } = *admission;
    let row = &target.row;
    let meter = QuotaMeter::new(quota, lookup::list(state, DEVICE_CLASSES, None));
    let before = old.map(|old| meter.measure_unscoped(row, old)).unwrap_or_default();
    let after = Arc::new(meter.measure_unscoped(row, new));
    if before == *after {
        return Ok(None);
    }
    let mut limits = quota::hard(quota);
    let mut used = quota::reported_usage(quota);
    used.retain(|name, _| limits.contains_key(name) && !after.amounts.contains_key(name));
    limits.retain(|name, _| !used.contains_key(name));
    let objects = admission.measured.in_namespace(state, &target.namespace);
    let mut usages = meter.measure_namespace(&admission.kinds.registry(state), &limits, &objects);
    used.extend(sum_usage(&limits, &usages));

    let exceeded =
        |detail| forbidden(row, new.name(), &format!("{EXCEEDED_QUOTA}{}, {detail}", quota.name()));
    if before.claimed_for.is_none() && after.claimed_for.is_none() {
        let updated =
            quota::charge(quota, used.clone(), &before.amounts, &after.amounts).map_err(exceeded)?;
        return Ok((updated != used).then_some(updated));
    }
    // What a pod's claim adds depends on the pod and its other claims. So the sums are compared, and the quota is
    // written even if they are equal: two claims must not both count as the pod's first.
    match usages.iter_mut().find(|usage| ***usage == before) {
        Some(replaced) => *replaced = after,
        None => usages.push(after),
    }
    quota::charge(quota, used.clone(), &used, &sum_usage(&limits, &usages)).map(Some).map_err(exceeded)
}
