//! Guards what reaches beyond one ResourceClaim: access to the devices of others, and the parts of the status
//! that belong to the scheduler or to one driver.

use std::collections::BTreeSet;

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::resource_claim::status::{ALLOCATION, DEVICES, RESERVED_FOR, allocation};
use xebec_model::{
    allocated_device_status, device_request, device_request_allocation_result, resource_claim,
    resource_claim_template,
};

use crate::AccessRequest;
use crate::authentication::token_node;
use crate::pipeline::AdmissionContext;
use crate::store::lookup;

const GROUP: &str = "resource.k8s.io";
pub(crate) const ADMIN_ACCESS_LABEL: &str = "resource.kubernetes.io/admin-access";

pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let requests = match (admission.target.row.built_in_kind(), old) {
        (Some("ResourceClaim"), Some(old)) => return check_status(admission, new, old),
        (Some("ResourceClaim"), None) => resource_claim::spec::devices::REQUESTS,
        (Some("ResourceClaimTemplate"), None) => resource_claim_template::spec::spec::devices::REQUESTS,
        _ => return Ok(()),
    };
    match requests.get(new).position(|request| device_request::exactly::ADMIN_ACCESS.get(request)) {
        Some(index) => {
            require_admin_label(admission, new, format!("{requests}[{index}].exactly.adminAccess"))
        }
        None => Ok(()),
    }
}

fn check_status(admission: &AdmissionContext<'_>, new: &Object, old: &Object) -> Result<(), ApiError> {
    let is_reallocated = ALLOCATION.json(new) != ALLOCATION.json(old);
    let mut results = allocation::devices::RESULTS.get(new);
    if is_reallocated && results.any(|result| device_request_allocation_result::ADMIN_ACCESS.get(result)) {
        require_admin_label(admission, new, ALLOCATION.to_string())?;
    }
    if is_reallocated || !RESERVED_FOR.get(new).eq(RESERVED_FOR.get(old)) {
        let refusal = find_refusal(admission, &["update", "patch"], "resourceclaims/binding", ["", ""]);
        refusal.map_or(Ok(()), |why| Err(refuse(new, ALLOCATION.to_string(), &why)))?;
    }
    let verbs =
        ["arbitrary-node:update", "arbitrary-node:patch", "associated-node:update", "associated-node:patch"];
    let is_own_node = token_node(&admission.ctx.user).is_some_and(|node| is_allocated_on(new, node));
    let verbs = if is_own_node { &verbs[..] } else { &verbs[..2] };
    let refusal = changed_drivers(new, old).into_iter().find_map(|driver| {
        find_refusal(admission, verbs, "resourceclaims/driver", [&admission.target.namespace, driver])
    });
    refusal.map_or(Ok(()), |why| Err(refuse(new, DEVICES.to_string(), &why)))
}

/// The entries of all drivers go with the allocation.
fn changed_drivers<'a>(new: &'a Object, old: &'a Object) -> BTreeSet<&'a str> {
    let [after, before]: [BTreeSet<_>; 2] = [new, old].map(|claim| {
        DEVICES
            .get(claim)
            .map(|entry| (allocated_device_status::DRIVER.get(entry), entry.json().to_string()))
            .collect()
    });
    let mut changed: Vec<_> = after.difference(&before).collect();
    if ALLOCATION.is_set(new) {
        changed.extend(before.difference(&after));
    }
    changed.into_iter().map(|(driver, _)| *driver).collect()
}

fn is_allocated_on(claim: &Object, node: &str) -> bool {
    let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    allocation::node_selector::NODE_SELECTOR_TERMS.json(claim) == Some(&json!([term]))
}

/// Any of the verbs is enough.
fn find_refusal(
    admission: &AdmissionContext<'_>,
    verbs: &[&str],
    resource: &str,
    [namespace, name]: [&str; 2],
) -> Option<String> {
    let user = &admission.ctx.user;
    let request = |verb| AccessRequest::new(verb, GROUP, resource, namespace, name);
    let is_allowed =
        verbs.iter().any(|verb| admission.authorizer.allows(admission.state, user, &request(verb)));
    (!is_allowed).then(|| request(verbs[0]).refusal(user))
}

fn require_admin_label(
    admission: &AdmissionContext<'_>,
    new: &Object,
    field: String,
) -> Result<(), ApiError> {
    let namespace = lookup::try_find(admission.state, "namespaces", "", &admission.target.namespace)?;
    if namespace
        .is_some_and(|namespace| namespace.labels().any(|label| label == (ADMIN_ACCESS_LABEL, "true")))
    {
        return Ok(());
    }
    let why = format!(
        "admin access to devices requires the `{ADMIN_ACCESS_LABEL}: true` label on the containing namespace"
    );
    Err(refuse(new, field, &why))
}

fn refuse(object: &Object, field: String, why: &str) -> ApiError {
    ApiError::invalid(
        GROUP,
        object.kind(),
        object.name(),
        vec![FieldError::forbidden(field, format!("Forbidden: {why}"))],
    )
}
