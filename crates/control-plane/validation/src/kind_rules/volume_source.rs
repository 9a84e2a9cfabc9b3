//! The rules of volume sources, which pods and PersistentVolumes share.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_model::field::{Json, Map};

use crate::field_ref::FieldRef;

/// A path without `..`, which would lead out of its folder.
pub(crate) fn without_parent_steps(path: &str) -> RuleResult {
    if path.split('/').any(|part| part == "..") { Err("must not contain '..'".into()) } else { Ok(()) }
}

/// Requires exactly one source, given the names of those that are set. Returns the first name.
pub(super) fn require_one<'a, T>(
    volume: &FieldRef<'_, T>,
    mut sources: impl Iterator<Item = &'a str>,
    errors: &mut Vec<FieldError>,
) -> Option<&'a str> {
    let first = sources.next();
    if first.is_none() {
        errors.push(volume.required("must specify a volume type"));
    }
    for extra in sources {
        errors
            .push(volume.cast::<Map<Json>>().key(extra).forbidden("may not specify more than 1 volume type"));
    }
    first
}
