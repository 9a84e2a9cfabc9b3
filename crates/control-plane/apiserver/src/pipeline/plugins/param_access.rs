//! Requires that whoever chooses the parameters of a policy may read them. Otherwise a policy's messages
//! would show its author any Secret.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_model::admission_policy::spec::{PARAM_KIND, param_kind};
use xebec_model::admission_policy_binding::spec::{PARAM_REF, POLICY_NAME, param_ref};
use xebec_model::field::{Field, Json};

use crate::AccessRequest;
use crate::pipeline::AdmissionContext;
use crate::pipeline::dynamic_admission::CONFIGURATION_GROUP;
use crate::store::lookup;

pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let is_kept = |field: Field<Object, Json>| field.json(new) == old.and_then(|old| field.json(old));
    let choices = [PARAM_KIND.untyped(), PARAM_REF.untyped(), POLICY_NAME.untyped()];
    if row.group() != CONFIGURATION_GROUP || choices.into_iter().all(is_kept) {
        return Ok(());
    }
    let (field, (group, resource)) = if PARAM_KIND.is_set(new) {
        (PARAM_KIND.to_string(), param_resource(admission, new))
    } else if PARAM_REF.is_set(new) {
        (PARAM_REF.to_string(), param_resource(admission, &bound_policy(admission, new).unwrap_or_default()))
    } else {
        return Ok(());
    };
    let namespace = param_ref::NAMESPACE.get(new);
    let name = param_ref::NAME.get(new);
    let verb = if param_ref::SELECTOR.is_set(new) { "list" } else { "get" };
    let access = AccessRequest::new(verb, &group, &resource, namespace, name);
    let user = &admission.ctx.user;
    if admission.authorizer.allows(admission.state, user, &access) {
        return Ok(());
    }
    let detail = format!("Forbidden: the user must be able to read the parameters: {}", access.refusal(user));
    Err(ApiError::invalid(row.group(), row.kind(), new.name(), vec![FieldError::forbidden(field, detail)]))
}

fn bound_policy(admission: &AdmissionContext<'_>, binding: &Object) -> Option<Object> {
    let policies = admission.target.row.storage_name().replace("policybindings", "policies");
    lookup::find(admission.state, &policies, "", POLICY_NAME.get(binding))
}

/// The group and resource of a policy's parameters. What is not known yet could be anything.
fn param_resource(admission: &AdmissionContext<'_>, policy: &Object) -> (String, String) {
    let api_version = param_kind::API_VERSION.get(policy);
    let kind = param_kind::KIND.get(policy);
    match admission.kinds.registry(admission.state).by_kind(api_version, kind) {
        Some(row) => (row.group().into(), row.plural().into()),
        None => (api_version.split_once('/').map_or("*", |(group, _)| group).into(), "*".into()),
    }
}
