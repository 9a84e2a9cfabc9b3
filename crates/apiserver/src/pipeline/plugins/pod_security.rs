//! Pod Security Admission: labels of the namespace set the levels at which pods are refused, warned
//! about and logged.
//!
//! Namespaces without labels have the levels of the masters' configuration. The default is
//! `privileged`, as in Kubernetes.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_kinds::admission::pod_security::violation;
use xebec_kinds::object_part::ObjectPart;
use xebec_state::Key;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::codec;

/// The path of the pod spec in a kind, if it has one.
fn path(storage_name: &str) -> Option<&'static [&'static str]> {
    Some(match storage_name {
        "pods" => &["spec"],
        "podtemplates" => &["template", "spec"],
        "replicationcontrollers"
        | "apps/daemonsets"
        | "apps/deployments"
        | "apps/replicasets"
        | "apps/statefulsets"
        | "batch/jobs" => &["spec", "template", "spec"],
        "batch/cronjobs" => &["spec", "jobTemplate", "spec", "template", "spec"],
        _ => return None,
    })
}

/// Refuses a pod, or warns about it; for workloads only warns. Objects whose pod spec does not change
/// are not checked again.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    // No level restricts resources, so a pod that predates its namespace's level can be resized.
    if admission.target.part() == Some(ObjectPart::Resize) {
        return Ok(());
    }
    let row = &admission.target.row;
    let Some(path) = path(&row.storage_name()) else { return Ok(()) };
    let Some(spec) = new.get(path).filter(|spec| old.and_then(|old| old.get(path)) != Some(*spec)) else {
        return Ok(());
    };
    let Some(entry) = admission.state.get(&Key::new("namespaces", "", &admission.target.namespace)) else {
        return Ok(());
    };
    let mut namespace = codec::decode(entry)?;
    admission.settings().pod_security.fill_in(&mut namespace);
    if row.kind() == "Pod"
        && let Some(detail) = violation(&namespace, "enforce", spec)
    {
        return Err(forbidden(row, new.name(), &format!("violates {detail}")));
    }
    if let Some(detail) = violation(&namespace, "warn", spec) {
        admission.ctx.warnings.add(format!("would violate {detail}"));
    }
    if let Some(detail) = violation(&namespace, "audit", spec) {
        admission
            .ctx
            .audit
            .annotate("pod-security.kubernetes.io/audit-violations", &format!("would violate {detail}"));
        let (audit_id, user) = (&admission.ctx.audit_id, &admission.ctx.user.name);
        tracing::info!(audit_id, user, target = ?admission.target, name = new.name(), "would violate {detail}");
    }
    Ok(())
}
