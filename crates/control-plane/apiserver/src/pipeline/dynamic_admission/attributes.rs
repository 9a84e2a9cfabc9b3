//! Describes a request in the terms of an AdmissionReview.

use std::sync::Arc;

use xebec_admission::{AdmissionRequest, Operation, ServedVersion};
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_model::delete_options::{self, preconditions};
use xebec_model::object;

use crate::pipeline::AdmissionContext;
use crate::{DeleteOptions, Propagation, RequestContext};

/// The requested row, then the others that serve the same objects and subresource.
pub(super) fn equivalent_rows(admission: &AdmissionContext<'_>) -> Vec<Arc<Resource>> {
    fn storage(row: &Resource) -> (&str, &str) {
        row.stored_as.map_or((row.plural(), row.group()), |form| (form.plural, form.group))
    }
    let own = &admission.requested.row;
    let subresource = &admission.requested.subresource;
    let kinds = admission.kinds.registry(admission.state);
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
    let ctx = admission.ctx;
    let target = admission.requested;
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
    object::API_VERSION.in_json().set(&mut options, "meta.k8s.io/v1");
    if ctx.dry_run {
        // The options of a create and of an update have the same field.
        delete_options::DRY_RUN.in_json().set(&mut options, ["All"]);
    }
    options
}

pub(super) fn add_delete_options(described: &mut Value, options: &DeleteOptions) {
    let described = xebec_model::DeleteOptions::from_json_mut(described);
    let policy = match options.propagation {
        Propagation::Background => "Background",
        Propagation::Foreground => "Foreground",
        Propagation::Orphan => "Orphan",
        Propagation::Unspecified => "",
    };
    delete_options::PROPAGATION_POLICY.set_or_omit(described, policy);
    if let Some(seconds) = options.grace_seconds {
        delete_options::GRACE_PERIOD_SECONDS.set(described, seconds);
    }
    for (field, value) in
        [(preconditions::UID, &options.uid), (preconditions::RESOURCE_VERSION, &options.resource_version)]
    {
        if let Some(value) = value {
            field.set(described, value);
        }
    }
}
