//! Stage 8: enforces ResourceQuotas.
//!
//! The usage of the namespace is counted from the state that the write is decided on. The same
//! transaction writes it to the quota's status, so the second of two concurrent writes is decided
//! again.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_kinds::admission::quota::{self, ResourceList};
use xebec_model::messages::pod_rejection::EXCEEDED_QUOTA;
use xebec_state::{Key, Precondition};

use super::{AdmissionContext, forbidden};
use crate::object_rules::allocation::Allocation;
use crate::store::{codec, lookup};

const QUOTAS: &str = "resourcequotas";

/// The conditions and operations that update the quotas; empty if no quota counts the object.
pub(crate) fn charge(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<Allocation, ApiError> {
    let row = &admission.target.row;
    let namespace = admission.target.namespace.as_str();
    let mut charged = Allocation::default();
    let before = old.map(|old| quota::usage(row, old)).unwrap_or_default();
    let after = quota::usage(row, new);
    if !row.namespaced || !has_increased(&before, &after) {
        return Ok(charged);
    }
    let list = |resource: &str| -> Vec<Object> {
        lookup::list(admission.state, resource, Some(namespace)).collect()
    };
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
        let used = quota::count_usage(&admission.kinds.registry(admission.state), &quota, list);
        let updated = quota::charge(&quota, used.clone(), &before, &after)
            .map_err(|detail| forbidden(row, new.name(), &format!("{EXCEEDED_QUOTA}{name}, {detail}")))?;
        if updated != used {
            let key = Key::new(QUOTAS, namespace, name);
            quota::set_used(&mut quota, &updated);
            charged.preconditions.push(Precondition::AtRevision(key.clone(), entry.revision));
            charged.operations.push(codec::put(key, &quota));
        }
    }
    Ok(charged)
}

/// Whether any resource has increased.
fn has_increased(before: &ResourceList, after: &ResourceList) -> bool {
    after.iter().any(|(name, amount)| before.get(name).is_none_or(|before| amount > before))
}
