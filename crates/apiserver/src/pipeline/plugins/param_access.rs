//! Requires that whoever chooses the parameters of a policy may read them. Otherwise a policy's messages
//! would show its author any Secret.

use xebec_api::error::{ApiError, FieldError};
use xebec_api::object::Object;
use xebec_state::Key;

use crate::AccessRequest;
use crate::pipeline::AdmissionContext;
use crate::pipeline::dynamic_admission::CONFIGURATION_GROUP;
use crate::store::codec;

pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let is_kept = |field: &str| new.get(&["spec", field]) == old.and_then(|old| old.get(&["spec", field]));
    if row.group() != CONFIGURATION_GROUP || ["paramKind", "paramRef", "policyName"].into_iter().all(is_kept)
    {
        return Ok(());
    }
    let (field, (group, resource)) = if new.get(&["spec", "paramKind"]).is_some() {
        ("spec.paramKind", param_resource(admission, new))
    } else if new.get(&["spec", "paramRef"]).is_some() {
        ("spec.paramRef", param_resource(admission, &bound_policy(admission, new).unwrap_or_default()))
    } else {
        return Ok(());
    };
    let [namespace, name] = ["namespace", "name"].map(|field| new.text(&["spec", "paramRef", field]));
    let verb = if new.get(&["spec", "paramRef", "selector"]).is_some() { "list" } else { "get" };
    let access = AccessRequest::new(verb, &group, &resource, namespace, name);
    let user = &admission.ctx.user;
    if admission.server.authorizer().allows(admission.state, user, &access) {
        return Ok(());
    }
    let detail = format!("Forbidden: the user must be able to read the parameters: {}", access.refusal(user));
    Err(ApiError::invalid(row.group(), row.kind(), new.name(), vec![FieldError::forbidden(field, detail)]))
}

fn bound_policy(admission: &AdmissionContext<'_>, binding: &Object) -> Option<Object> {
    let policies = admission.target.row.storage_name().replace("policybindings", "policies");
    codec::decode(admission.state.get(&Key::new(&policies, "", binding.text(&["spec", "policyName"])))?).ok()
}

/// The group and resource of a policy's parameters. What is not known yet could be anything.
fn param_resource(admission: &AdmissionContext<'_>, policy: &Object) -> (String, String) {
    let [api_version, kind] = ["apiVersion", "kind"].map(|field| policy.text(&["spec", "paramKind", field]));
    match admission.server.kinds(admission.state).by_kind(api_version, kind) {
        Some(row) => (row.group().into(), row.plural().into()),
        None => (api_version.split_once('/').map_or("*", |(group, _)| group).into(), "*".into()),
    }
}
