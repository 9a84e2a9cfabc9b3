//! Bounds the rules and subjects of a namespace. Authorizing a request there may read all of them, and
//! that happens before flow control.
//!
//! Only growth is refused, so a namespace that is over a limit can still change and shrink.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::{role, role_binding};

use super::RBAC_GROUP;
use crate::MASTERS_GROUP;
use crate::pipeline::{AdmissionContext, forbidden};

/// The maximum number of rules in all Roles of a namespace.
const MAX_RULES_PER_NAMESPACE: usize = 20_000;
/// The maximum number of subjects in all RoleBindings of a namespace.
const MAX_SUBJECTS_PER_NAMESPACE: usize = 20_000;
/// The maximum length of the name in a RoleBinding's `roleRef`, which is compared for each of its subjects.
const MAX_ROLE_NAME_BYTES: usize = 1024;

/// Checks a Role or RoleBinding before it is stored. An empty one counts as one item.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let namespace = new.namespace();
    if row.group() != RBAC_GROUP || !row.namespaced || admission.ctx.user.is_in(MASTERS_GROUP) {
        return Ok(());
    }
    let grants = admission.authorizer.grants(admission.state);
    let weight = |count: usize| count.max(1);
    let rules = role::RULES.untyped();
    let subjects = role_binding::SUBJECTS.untyped();
    let (field, limit, used): (_, _, usize) = match row.plural() {
        "roles" => (rules, MAX_RULES_PER_NAMESPACE, grants.rule_counts(namespace).map(weight).sum()),
        _ => (subjects, MAX_SUBJECTS_PER_NAMESPACE, grants.subject_counts(namespace).map(weight).sum()),
    };
    let size = |object: &Object| weight(field.get(object).as_array().map_or(0, Vec::len));
    let growth = size(new).saturating_sub(old.map_or(0, size));
    if growth > 0 && role_binding::role_ref::NAME.get(new).len() > MAX_ROLE_NAME_BYTES {
        let detail =
            format!("roleRef.name is longer than {MAX_ROLE_NAME_BYTES} bytes: shorten the role's name");
        return Err(forbidden(row, new.name(), &detail));
    }
    if growth == 0 || used + growth <= limit {
        return Ok(());
    }
    let detail = format!(
        "the {} of namespace {namespace:?} would have {} {field}, and the limit is {limit}: remove unused ones",
        row.plural(),
        used + growth
    );
    Err(forbidden(row, new.name(), &detail))
}
