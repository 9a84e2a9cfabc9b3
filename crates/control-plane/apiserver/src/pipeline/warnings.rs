//! Warnings for accepted writes: fields without effect, and what Kubernetes warns about. The
//! leader's controllers and node agents get none, as nobody reads them.

use xebec_apimachinery::object::Object;
use xebec_validation::{unsupported, warnings};

use super::AdmissionContext;

/// Names the fields without effect, and drops those that Kubernetes drops. This runs before the server adds fields
/// that the sender did not write.
pub(super) fn sort_out_fields(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Vec<String> {
    if !admission.ctx.is_from_client() {
        return Vec::new();
    }
    let mut warnings = unsupported::drop_fields(&admission.target.row, new, old);
    warnings.extend(unsupported::warnings(&admission.target.row, new, old));
    warnings
}

/// Adds the warnings once the object has passed all checks.
pub(super) fn add(
    admission: &AdmissionContext<'_>,
    without_effect: Vec<String>,
    new: &Object,
    old: Option<&Object>,
) {
    let ctx = admission.ctx;
    let row = &admission.target.row;
    // As in Kubernetes, updates of labels and of pods do not repeat the warnings.
    let is_needed = old.is_none_or(|old| row.kind() != "Pod" && row.has_new_content(new, old));
    if ctx.is_from_client() && is_needed {
        warnings::warnings(row, new, old.is_none()).into_iter().for_each(|text| ctx.warnings.add(text));
    }
    without_effect.into_iter().for_each(|text| ctx.warnings.add(text));
}
