//! Pod Security Admission: labels of the namespace set the levels at which pods are refused, warned
//! about and logged.
//!
//! Namespaces without labels have the levels of the masters' configuration. The default is
//! `privileged`, as in Kubernetes. The namespace's wall then decides who may use that.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_validation::admission::pod_security::{PodSpec, violation};

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

/// Refuses a pod, or warns about it; for workloads only warns. A template is checked again when it
/// changes, and a pod when it is to run something else.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    if row.custom.is_some() {
        return Ok(());
    }
    let Some(pod) = PodSpec::find(row.kind(), new) else { return Ok(()) };
    let is_pod = row.kind() == "Pod";
    // Validation fixes all that a level restricts in a pod's containers. So a pod that predates its
    // namespace's level can still be resized, or lose a scheduling gate.
    let is_unchanged = |old: PodSpec<'_>| if is_pod { pod.runs_the_same_as(&old) } else { pod == old };
    if old.and_then(|old| PodSpec::find(row.kind(), old)).is_some_and(is_unchanged) {
        return Ok(());
    }
    let namespace = lookup::try_find(admission.state, "namespaces", "", &admission.target.namespace)?;
    let Some(mut namespace) = namespace else { return Ok(()) };
    admission.settings.pod_security.fill_in(&mut namespace);
    if is_pod && let Some(detail) = violation(&namespace, "enforce", &pod) {
        return Err(forbidden(row, new.name(), &format!("violates {detail}")));
    }
    if let Some(detail) = violation(&namespace, "warn", &pod) {
        admission.ctx.warnings.add(format!("would violate {detail}"));
    }
    if let Some(detail) = violation(&namespace, "audit", &pod) {
        admission
            .ctx
            .audit
            .annotate("pod-security.kubernetes.io/audit-violations", &format!("would violate {detail}"));
        let audit_id = &admission.ctx.audit_id;
        let user = &admission.ctx.user.name;
        tracing::info!(audit_id, user, target = ?admission.target, name = new.name(), "would violate {detail}");
    }
    Ok(())
}
