//! Decides how a stored system object follows its default.
//!
//! Roles and bindings only gain: what an administrator added stays. An annotation opts out.

use serde_json::Value;
use xebec_api::object::{Object, list};

use super::{default_flows, default_roles};
use crate::authorizer::PolicyRule;
use crate::authorizer::coverage::CoverageCheck;

/// The stored object with what it lacks of its default.
pub(super) fn reconcile(stored: &Object, default: &Object) -> Object {
    let mut new = stored.clone();
    if let Some(spec) = default.get(&["spec"]) {
        if stored.annotation(default_flows::AUTO_UPDATE) == Some("true") {
            new.set(&["spec"], spec.clone());
        }
        return new;
    }
    // The default subjects must not gain a role that somebody else chose.
    let binds_other_role = stored.get(&["roleRef"]) != default.get(&["roleRef"]);
    if binds_other_role || stored.annotation(default_roles::AUTO_UPDATE) == Some("false") {
        return new;
    }
    for map in ["labels", "annotations"] {
        for (key, value) in default.text_map(&["metadata", map]) {
            if stored.get(&["metadata", map, key]).is_none() {
                new.set(&["metadata", map, key], value);
            }
        }
    }
    for path in [&["subjects"][..], &["aggregationRule", "clusterRoleSelectors"]] {
        append_missing(&mut new, default, path, |item| list(stored, path).all(|known| known != item));
    }
    let held = PolicyRule::from_role(stored);
    let held: Vec<&PolicyRule> = held.iter().collect();
    append_missing(&mut new, default, &["rules"], |rule| {
        CoverageCheck::new(&held).require(&PolicyRule::parse(rule)).is_err()
    });
    new
}

fn append_missing(object: &mut Object, default: &Object, path: &[&str], is_missing: impl Fn(&Value) -> bool) {
    let missing: Vec<&Value> = list(default, path).filter(|item| is_missing(item)).collect();
    if !missing.is_empty() {
        let items: Vec<Value> = list(object, path).chain(missing).cloned().collect();
        object.set(path, items);
    }
}
