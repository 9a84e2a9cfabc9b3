//! Prevents privilege escalation through RBAC objects.
//!
//! A user who writes a role must hold its rules or have the verb `escalate`. A user who binds a
//! role must hold its rules or have the verb `bind`.

use std::collections::HashSet;
use std::fmt::Display;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_model::cluster_role::{AGGREGATION_RULE, RULES};
use xebec_model::role_binding::{ROLE_REF, SUBJECTS, role_ref};

use super::coverage::CoverageCheck;
use super::rbac::{RoleRules, SubjectGrants};
use super::{AccessRequest, PolicyRule, RBAC_GROUP};
use crate::MASTERS_GROUP;
use crate::pipeline::AdmissionContext;

/// Checks a role or binding before it is stored. Other objects always pass.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    object: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let user = &admission.ctx.user;
    if admission.target.row.group() != RBAC_GROUP || user.is_in(MASTERS_GROUP) {
        return Ok(());
    }
    if old.is_some_and(|old| grants_the_same(object, old)) {
        return Ok(());
    }
    let grants = admission.authorizer.grants(admission.state);
    let namespace = object.namespace();
    let is_allowed = |verb: &str, group: &str, resource: &str, name: &str| {
        grants.allow(user, &AccessRequest::new(verb, group, resource, namespace, name))
    };
    match admission.target.row.plural() {
        plural @ ("roles" | "clusterroles") => {
            if is_allowed("escalate", RBAC_GROUP, plural, object.name()) {
                return Ok(());
            }
            let aggregates = old.into_iter().chain([object]).any(|role| AGGREGATION_RULE.is_set(role));
            if aggregates && !is_allowed("*", "*", "*", "") {
                return refuse(admission, "an aggregation rule selects rules that you may not hold");
            }
            check_held(admission, &grants, &[PolicyRule::from_role(object).into()], namespace)
        }
        "rolebindings" | "clusterrolebindings" => {
            let kind = role_ref::KIND.get(object);
            let plural = if kind == "Role" { "roles" } else { "clusterroles" };
            if is_allowed("bind", RBAC_GROUP, plural, role_ref::NAME.get(object)) {
                return Ok(());
            }
            match grants.referenced_role(object) {
                Some(rules) => check_held(admission, &grants, rules, namespace),
                None => refuse(admission, "the role does not exist, so what it grants cannot be checked"),
            }
        }
        _ => Ok(()),
    }
}

/// Whoever may update an object may change its owners and finalizers. Labels and annotations count,
/// because they steer aggregation.
fn grants_the_same(new: &Object, old: &Object) -> bool {
    [RULES.untyped(), AGGREGATION_RULE.untyped(), ROLE_REF.untyped(), SUBJECTS.untyped()]
        .iter()
        .all(|field| field.json(new) == field.json(old))
        && new.labels().eq(old.labels())
        && new.annotations().eq(old.annotations())
}

fn check_held(
    admission: &AdmissionContext<'_>,
    grants: &SubjectGrants,
    wanted: &[RoleRules],
    namespace: &str,
) -> Result<(), ApiError> {
    let roles: Vec<&RoleRules> = grants.roles_for_user(&admission.ctx.user, namespace).collect();
    // Passing on a role that the user holds needs no comparison, however large it is.
    let held_roles: HashSet<_> = roles.iter().map(|rules| rules.as_ptr()).collect();
    let others = wanted.iter().filter(|rules| !held_roles.contains(&rules.as_ptr()));
    let held: Vec<&PolicyRule> = roles.iter().flat_map(|rules| rules.iter()).collect();
    let mut coverage = CoverageCheck::new(&held);
    let covered = others.flat_map(|rules| rules.iter()).try_for_each(|rule| coverage.require(rule));
    covered.or_else(|error| refuse(admission, error))
}

fn refuse(admission: &AdmissionContext<'_>, detail: impl Display) -> Result<(), ApiError> {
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
