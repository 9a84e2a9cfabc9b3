//! The error of an apply that changes fields of other managers, in the words of Kubernetes.

use std::collections::BTreeMap;

use xebec_apimachinery::error::{ApiError, FieldError, Reason};

use crate::field_set::FieldSet;
use crate::managed_fields::ManagerId;

/// How many fields the error lists. It counts all.
const MAX_LISTED_FIELDS: usize = 64;

/// The fields that a write takes from other managers.
pub(crate) type Conflicts = BTreeMap<ManagerId, FieldSet>;

/// Fails if there is a conflict.
pub(crate) fn refuse(conflicts: &Conflicts) -> Result<(), ApiError> {
    let mut causes = Vec::new();
    let mut lines = Vec::new();
    for (manager, fields) in conflicts {
        let paths = fields.describe(MAX_LISTED_FIELDS - causes.len());
        if !paths.is_empty() {
            lines.push(format!("conflicts with {manager}:\n- {}", paths.join("\n- ")));
        }
        let cause = |path| FieldError::new("FieldManagerConflict", path, format!("conflict with {manager}"));
        causes.extend(paths.into_iter().map(cause));
    }
    let count: usize = conflicts.values().map(FieldSet::len).sum();
    let message = match causes.as_slice() {
        [] => return Ok(()),
        [only] => format!("Apply failed with 1 conflict: {}: {}", only.message, only.field),
        _ => format!("Apply failed with {count} conflicts: {}", lines.join("\n")),
    };
    Err(ApiError { causes, ..ApiError::new(Reason::Conflict, message) })
}
