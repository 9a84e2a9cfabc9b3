//! Decides what becomes of an Ingress for Traefik on the port that it does not name.
//!
//! It has no rules there. But a wider rule must not serve what it protects, so such an Ingress closes its paths.
//! The usual pair of Ingresses with the same paths, one for each port, needs none of that.

use std::collections::HashSet;

use xebec_apimachinery::object::Object;
use xebec_model::{PathType, http_ingress_path};

use super::{ServedIngress, path_of, paths};
use crate::access_policy;
use crate::traefik_annotations::EntryPoint;

/// What an Ingress does on one port.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IngressPresence {
    Served,
    /// Its paths answer 403.
    Closed,
    Absent,
}

/// The rules that exist only on one port.
pub(super) struct EntryPointRules<'a> {
    entry_point: EntryPoint,
    rules: HashSet<RuleName<'a>>,
}

#[derive(PartialEq, Eq, Hash)]
struct RuleName<'a> {
    namespace: &'a str,
    host: String,
    path: &'a str,
    is_exact: bool,
}

impl<'a> EntryPointRules<'a> {
    pub(super) fn new(entry_point: EntryPoint, served: &[ServedIngress<'a>]) -> Self {
        let only_here = served.iter().filter(|it| it.only_entry_point == Some(entry_point));
        Self { entry_point, rules: only_here.flat_map(|it| rule_names(it.ingress)).collect() }
    }

    pub(super) fn presence_of(&self, served: &ServedIngress<'a>) -> IngressPresence {
        if served.only_entry_point.is_none_or(|only| only == self.entry_point) {
            return IngressPresence::Served;
        }
        let is_open = served.annotations.restriction.is_none()
            && access_policy(served.ingress).is_some_and(|policy| !policy.protects());
        if is_open || rule_names(served.ingress).all(|rule| self.rules.contains(&rule)) {
            IngressPresence::Absent
        } else {
            IngressPresence::Closed
        }
    }
}

fn rule_names(ingress: &Object) -> impl Iterator<Item = RuleName<'_>> {
    paths(ingress).map(|(host, rule)| RuleName {
        namespace: ingress.namespace(),
        host,
        path: path_of(rule),
        is_exact: http_ingress_path::PATH_TYPE.is(rule, PathType::Exact),
    })
}
