//! Decides how a stored system object follows its default.
//!
//! Roles and bindings only gain: what an administrator added stays. An annotation opts out.

use xebec_apimachinery::object::Object;
use xebec_model::cluster_role::RULES;
use xebec_model::cluster_role::aggregation_rule::CLUSTER_ROLE_SELECTORS;
use xebec_model::field::{Field, List, Part};
use xebec_model::object::{SPEC, metadata};
use xebec_model::role_binding::{ROLE_REF, SUBJECTS};

use super::{default_flows, default_roles};
use crate::authorizer::PolicyRule;
use crate::authorizer::coverage::CoverageCheck;

/// The stored object with what it lacks of its default.
pub(super) fn reconcile(stored: &Object, default: &Object) -> Object {
    let mut new = stored.clone();
    if SPEC.is_set(default) {
        if stored.annotation(default_flows::AUTO_UPDATE) == Some("true") {
            SPEC.copy(default, &mut new);
        }
        return new;
    }
    // The default subjects must not gain a role that somebody else chose.
    let binds_other_role = ROLE_REF.json(stored) != ROLE_REF.json(default);
    if binds_other_role || stored.annotation(default_roles::AUTO_UPDATE) == Some("false") {
        return new;
    }
    for map in [metadata::LABELS, metadata::ANNOTATIONS] {
        for (key, value) in map.get(default).filter(|(key, _)| !map.get(stored).contains_key(key)) {
            map.insert(&mut new, key, value);
        }
    }
    append_missing(&mut new, default, SUBJECTS, |subject| !SUBJECTS.get(stored).contains(subject));
    append_missing(&mut new, default, CLUSTER_ROLE_SELECTORS, |selector| {
        !CLUSTER_ROLE_SELECTORS.get(stored).contains(selector)
    });
    let held = PolicyRule::from_role(stored);
    let held: Vec<&PolicyRule> = held.iter().collect();
    append_missing(&mut new, default, RULES, |rule| {
        CoverageCheck::new(&held).require(&PolicyRule::parse(rule)).is_err()
    });
    new
}

fn append_missing<S: 'static>(
    object: &mut Object,
    default: &Object,
    field: Field<Object, List<Part<S>>>,
    is_missing: impl Fn(&Part<S>) -> bool,
) {
    for item in field.get(default).filter(|item| is_missing(item)) {
        field.push(object, item);
    }
}
