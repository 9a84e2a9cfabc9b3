//! Prevents privilege escalation through RBAC objects.
//!
//! A user who writes a role must hold its rules or have the verb `escalate`. A user who binds a
//! role must hold its rules or have the verb `bind`.

use xebec_api::error::{ApiError, Reason};
use xebec_api::object::Object;

use super::{AccessRequest, PolicyRule};
use crate::MASTERS_GROUP;
use crate::pipeline::AdmissionContext;

const GROUP: &str = "rbac.authorization.k8s.io";

/// Checks a role or binding before it is stored. Other objects always pass.
pub(crate) fn check(admission: &AdmissionContext<'_>, object: &Object) -> Result<(), ApiError> {
    let user = &admission.ctx.user;
    if admission.target.row.group() != GROUP || user.is_in(MASTERS_GROUP) {
        return Ok(());
    }
    let namespace = object.namespace();
    match admission.target.row.plural() {
        plural @ ("roles" | "clusterroles") => {
            if is_allowed(admission, "escalate", plural, namespace, object.name()) {
                return Ok(());
            }
            let aggregates = object.get(&["aggregationRule"]).is_some();
            let rules = PolicyRule::from_role(object);
            if aggregates && !holds_all(admission, namespace) {
                return refuse(admission, "an aggregation rule selects rules that you may not hold");
            }
            check_held(admission, &rules, namespace)
        }
        "rolebindings" | "clusterrolebindings" => {
            let kind = object.text(&["roleRef", "kind"]);
            let plural = if kind == "Role" { "roles" } else { "clusterroles" };
            if is_allowed(admission, "bind", plural, namespace, object.text(&["roleRef", "name"])) {
                return Ok(());
            }
            let grants = admission.server.authorizer().grants(admission.state);
            match grants.referenced_role(object) {
                Some(rules) => check_held(admission, &rules, namespace),
                None => refuse(admission, "the role does not exist, so what it grants cannot be checked"),
            }
        }
        _ => Ok(()),
    }
}

fn is_allowed(
    admission: &AdmissionContext<'_>,
    verb: &str,
    resource: &str,
    namespace: &str,
    name: &str,
) -> bool {
    let request = AccessRequest::new(verb, GROUP, resource, namespace, name);
    admission.server.authorizer().allows(admission.state, &admission.ctx.user, &request)
}

fn holds_all(admission: &AdmissionContext<'_>, namespace: &str) -> bool {
    let request = AccessRequest::new("*", "*", "*", namespace, "");
    admission.server.authorizer().grants(admission.state).allow(&admission.ctx.user, &request)
}

/// A `*` in a rule is only covered by a `*` in the user's own rules.
fn check_held(
    admission: &AdmissionContext<'_>,
    rules: &[PolicyRule],
    namespace: &str,
) -> Result<(), ApiError> {
    let grants = admission.server.authorizer().grants(admission.state);
    let any_name = [String::new()];
    for rule in rules {
        if !rule.urls.is_empty() && !holds_all(admission, "") {
            return refuse(admission, "nonResourceURLs");
        }
        let names = if rule.names.is_empty() { &any_name[..] } else { &rule.names[..] };
        for (verb, group) in rule.verbs.iter().flat_map(|v| rule.groups.iter().map(move |g| (v, g))) {
            for (resource, name) in rule.resources.iter().flat_map(|r| names.iter().map(move |n| (r, n))) {
                let request = AccessRequest::new(verb, group, resource, namespace, name);
                if !grants.allow(&admission.ctx.user, &request) {
                    return refuse(admission, &format!("{verb} {resource} in API group {group:?}"));
                }
            }
        }
    }
    Ok(())
}

fn refuse(admission: &AdmissionContext<'_>, detail: &str) -> Result<(), ApiError> {
    let user = &admission.ctx.user;
    let message = format!(
        "{} {:?} is forbidden: user {:?} (groups={:?}) is attempting to grant RBAC permissions not currently held: {detail}",
        admission.target.qualified(),
        admission.target.name,
        user.name,
        user.groups
    );
    Err(ApiError::new(Reason::Forbidden, message))
}
