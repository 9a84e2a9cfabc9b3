//! Describes a request in the terms of an AdmissionReview.

use std::sync::Arc;

use serde_json::{Value, json};
use xebec_admission::{AdmissionRequest, Operation, ServedVersion};
use xebec_kinds::resource::Resource;

use crate::pipeline::AdmissionContext;
use crate::{DeleteOptions, Propagation, RequestContext};

/// The requested row, then the others that serve the same objects and subresource.
pub(super) fn equivalent_rows(admission: &AdmissionContext<'_>) -> Vec<Arc<Resource>> {
    fn storage(row: &Resource) -> (&str, &str) {
        row.stored_as.map_or((row.plural(), row.group()), |form| (form.plural, form.group))
    }
    let (own, subresource) = (&admission.requested.row, &admission.requested.subresource);
    let kinds = admission.server.kinds(admission.state);
    let others = kinds.all_versions().filter(|row| {
        storage(row) == storage(own)
            && (row.group(), row.version()) != (own.group(), own.version())
            && (subresource.is_empty() || row.has_subresource(subresource))
    });
    [own].into_iter().chain(others).cloned().collect()
}

pub(super) fn is_namespace(row: &Resource) -> bool {
    row.group().is_empty() && row.plural() == "namespaces"
}

pub(super) fn describe_request(
    admission: &AdmissionContext<'_>,
    operation: Operation,
    rows: &[Arc<Resource>],
) -> AdmissionRequest {
    let (ctx, target) = (admission.ctx, admission.requested);
    let served =
        |row: &Arc<Resource>| ServedVersion { group: row.group().into(), version: row.version().into() };
    AdmissionRequest {
        operation,
        versions: rows.iter().map(served).collect(),
        resource: target.row.plural().to_owned(),
        subresource: target.subresource.clone(),
        namespaced: target.row.namespaced,
        namespace: if is_namespace(&target.row) { &target.name } else { &target.namespace }.clone(),
        name: target.name.clone(),
        user_info: ctx.user.to_user_info(),
        dry_run: ctx.dry_run,
        options: describe_options(ctx, operation),
    }
}

fn describe_options(ctx: &RequestContext, operation: Operation) -> Value {
    let mut options = match operation {
        Operation::Create => json!({"kind": "CreateOptions", "fieldManager": ctx.field_manager}),
        Operation::Update => json!({"kind": "UpdateOptions", "fieldManager": ctx.field_manager}),
        Operation::Delete => json!({"kind": "DeleteOptions"}),
        Operation::Connect => return Value::Null,
    };
    options["apiVersion"] = "meta.k8s.io/v1".into();
    if ctx.dry_run {
        options["dryRun"] = json!(["All"]);
    }
    options
}

pub(super) fn add_delete_options(described: &mut Value, options: &DeleteOptions) {
    described["propagationPolicy"] = match options.propagation {
        Propagation::Background => "Background".into(),
        Propagation::Foreground => "Foreground".into(),
        Propagation::Orphan => "Orphan".into(),
    };
    if let Some(seconds) = options.grace_seconds {
        described["gracePeriodSeconds"] = seconds.into();
    }
    for (field, value) in [("uid", &options.uid), ("resourceVersion", &options.resource_version)] {
        if let Some(value) = value {
            described["preconditions"][field] = value.as_str().into();
        }
    }
}
