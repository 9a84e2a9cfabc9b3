//! The rules of ClusterRoles that include other ClusterRoles by label.
//!
//! The authorizer computes them itself, so a change counts at once. The controller copies them into
//! `rules` for readers, and marks the copy. It leaves a role with rules of its own alone.

use std::collections::BTreeSet;

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_api::selector::LabelSelector;

/// The annotation of a role whose `rules` are only a copy of those that it selects.
pub const COPIED_RULES: &str = "xebec.io/aggregated-rules";
const SELECTORS: &[&str] = &["aggregationRule", "clusterRoleSelectors"];

/// Whether a role consists only of the roles that it selects.
#[must_use]
pub fn is_pure_aggregate(role: &Object) -> bool {
    list(role, SELECTORS).next().is_some()
        && (role.annotation(COPIED_RULES).is_some() || list(role, &["rules"]).next().is_none())
}

/// Each of the ClusterRoles with the rules that it grants, through any number of steps.
pub fn effective_rules(roles: &[Object]) -> impl Iterator<Item = (&Object, Vec<&Value>)> {
    let selected: Vec<Vec<usize>> = roles.iter().map(|role| selected_roles(role, roles)).collect();
    roles.iter().enumerate().map(move |(start, role)| {
        let (mut reached, mut pending) = (BTreeSet::from([start]), vec![start]);
        while let Some(index) = pending.pop() {
            pending.extend(selected[index].iter().filter(|next| reached.insert(**next)));
        }
        let sources = reached.into_iter().map(|index| &roles[index]).filter(|role| !is_pure_aggregate(role));
        (role, sources.flat_map(|source| list(source, &["rules"])).collect())
    })
}

fn selected_roles(role: &Object, all: &[Object]) -> Vec<usize> {
    let selectors = list(role, SELECTORS).map(LabelSelector::from_object);
    selectors
        .flat_map(|selector| (0..all.len()).filter(move |index| selector.matches(&all[*index])))
        .collect()
}
