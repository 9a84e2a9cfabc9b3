//! Pod Security Admission: labels of the namespace set the levels at which pods are refused, warned
//! about and logged.
//!
//! Namespaces without labels have the levels of the masters' configuration. The default is
//! `privileged`, as in Kubernetes.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_api::pod_security::violation;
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
pub(crate) fn check(work: &AdmissionContext<'_>, new: &Object, old: Option<&Object>) -> Result<(), ApiError> {
    let row = work.target.row;
    let Some(path) = path(&row.storage_name()) else { return Ok(()) };
    let Some(spec) = new.get(path).filter(|spec| old.and_then(|old| old.get(path)) != Some(*spec)) else {
        return Ok(());
    };
    let Some(entry) = work.state.get(&Key::new("namespaces", "", &work.target.namespace)) else {
        return Ok(());
    };
    let mut namespace = codec::decode(entry)?;
    work.settings().pod_security.fill_in(&mut namespace);
    if row.kind == "Pod"
        && let Some(why) = violation(&namespace, "enforce", spec)
    {
        return Err(forbidden(row, new.name(), &format!("violates {why}")));
    }
    if let Some(why) = violation(&namespace, "warn", spec) {
        work.ctx.warnings.add(format!("would violate {why}"));
    }
    if let Some(why) = violation(&namespace, "audit", spec) {
        let (audit_id, user) = (&work.ctx.audit_id, &work.ctx.user.name);
        tracing::info!(audit_id, user, target = ?work.target, name = new.name(), "would violate {why}");
    }
    Ok(())
}
