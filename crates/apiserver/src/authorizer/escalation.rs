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
/// The lists of a rule multiply, so a small role could take hours to check.
const MAX_CHECKED_PERMISSIONS: usize = 50_000;

/// Checks a role or binding before it is stored. Other objects always pass.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    object: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let user = &admission.ctx.user;
    if admission.target.row.group() != GROUP || user.is_in(MASTERS_GROUP) {
        return Ok(());
    }
    if old.is_some_and(|old| grants_the_same(object, old)) {
        return Ok(());
    }
    let namespace = object.namespace();
    match admission.target.row.plural() {
        plural @ ("roles" | "clusterroles") => {
            if is_allowed(admission, "escalate", plural, namespace, object.name()) {
                return Ok(());
            }
            let aggregates =
                old.into_iter().chain([object]).any(|role| role.get(&["aggregationRule"]).is_some());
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

/// Whoever may update an object may change its owners and finalizers. Labels and annotations count,
/// because they steer aggregation.
fn grants_the_same(new: &Object, old: &Object) -> bool {
    ["rules", "aggregationRule", "roleRef", "subjects"]
        .iter()
        .all(|field| new.get(&[field]) == old.get(&[field]))
        && new.labels().eq(old.labels())
        && new.annotations().eq(old.annotations())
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

fn check_held(
    admission: &AdmissionContext<'_>,
    rules: &[PolicyRule],
    namespace: &str,
) -> Result<(), ApiError> {
    let grants = admission.server.authorizer().grants(admission.state);
    if rules.iter().map(PolicyRule::count_permissions).fold(0, usize::saturating_add)
        > MAX_CHECKED_PERMISSIONS
    {
        return refuse(admission, "the role has too many permissions to check: split it");
    }
    let held: Vec<&PolicyRule> = grants.rules_for_user(&admission.ctx.user, namespace).collect();
    rules
        .iter()
        .find_map(|rule| rule.find_uncovered(&held))
        .map_or(Ok(()), |missing| refuse(admission, &missing))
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
