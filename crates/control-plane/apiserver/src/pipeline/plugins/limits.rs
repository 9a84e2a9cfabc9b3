//! Applies LimitRanges: sets the defaults before validation and checks the limits after it.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_validation::admission::limit_range;
use xebec_validation::object_part::ObjectPart;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

const RANGES: &str = "limitranges";

/// Sets the default requests and limits of a new or resized pod.
pub(crate) fn give_defaults(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let sets_resources = old.is_none() || admission.target.part() == Some(ObjectPart::Resize);
    if !sets_resources || admission.target.row.storage_name() != "pods" {
        return Ok(());
    }
    let has_changed = limit_range::apply_defaults(&ranges(admission)?, new);
    if has_changed && let Some(old) = old {
        // A resize changes nothing but resources.
        metadata::ANNOTATIONS.copy(old, new);
    }
    Ok(())
}

/// Refuses new and resized pods, and claims (which can grow), outside the limits.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let violations = match row.storage_name() {
        "pods" if old.is_none() || admission.target.part() == Some(ObjectPart::Resize) => {
            limit_range::pod_violations(&ranges(admission)?, new)
        }
        "persistentvolumeclaims" => limit_range::claim_violations(&ranges(admission)?, new),
        _ => return Ok(()),
    };
    let detail = match violations.as_slice() {
        [] => return Ok(()),
        [one] => one.clone(),
        many => format!("[{}]", many.join(", ")),
    };
    Err(forbidden(row, new.name(), &detail))
}

/// The LimitRanges of the namespace.
fn ranges(admission: &AdmissionContext<'_>) -> Result<Vec<Object>, ApiError> {
    lookup::try_list(admission.state, RANGES, Some(admission.target.namespace.as_str()))
}
