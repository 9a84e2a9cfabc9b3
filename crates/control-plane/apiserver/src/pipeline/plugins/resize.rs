//! Admits the resize of a pod that has a node. A pod without one simply starts with its new size.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_model::pod::node_name;
use xebec_validation::admission::pod_resize;
use xebec_validation::object_part::ObjectPart;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

/// Refuses a size that the node cannot have room for, and keeps the old size counted until the node reports.
pub(crate) fn admit(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let is_resize = admission.target.part() == Some(ObjectPart::Resize);
    let Some(old) = old.filter(|old| is_resize && row.has_new_content(new, old)) else { return Ok(()) };
    let Some(node) = node_name(old) else { return Ok(()) };
    if let Some(node) = lookup::try_find(admission.state, "nodes", "", node)?
        && let Some(detail) = pod_resize::node_shortage(new, old, &node)
    {
        let mut refusal = forbidden(row, new.name(), &detail);
        // By this cause, an autoscaler knows that the pod needs another node.
        refusal.causes.push(FieldError::new("NodeCapacity", "", detail));
        return Err(refusal);
    }
    pod_resize::record_held_resources(new, old);
    Ok(())
}
