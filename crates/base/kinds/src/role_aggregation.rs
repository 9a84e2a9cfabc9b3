//! The rules of ClusterRoles that include other ClusterRoles by label.
//!
//! The authorizer computes them itself, so a change counts at once. The controller copies them into
//! `rules` for readers, and marks the copy. It leaves a role with rules of its own alone.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::cluster_role::RULES;
use xebec_model::cluster_role::aggregation_rule::CLUSTER_ROLE_SELECTORS;
use xebec_model::{LabelSelectorSpec, PolicyRule};

/// The annotation of a role whose `rules` are only a copy of those that it selects.
pub const COPIED_RULES: &str = "xebec.io/aggregated-rules";

/// Whether a role consists only of the roles that it selects.
#[must_use]
pub fn is_pure_aggregate(role: &Object) -> bool {
    !CLUSTER_ROLE_SELECTORS.get(role).is_empty()
        && (role.annotation(COPIED_RULES).is_some() || RULES.get(role).is_empty())
}

/// What decides which ClusterRoles a role selects, and which select it.
pub struct RoleSelection {
    labels: Vec<(String, String)>,
    selectors: Vec<LabelSelector>,
}

impl RoleSelection {
    /// The labels and selectors of a ClusterRole.
    #[must_use]
    pub fn from_role(role: &Object) -> Self {
        Self {
            labels: role.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            selectors: CLUSTER_ROLE_SELECTORS.get(role).map(LabelSelectorSpec::parse).collect(),
        }
    }

    fn selects(&self, other: &Self) -> bool {
        let labels = || other.labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        self.selectors.iter().any(|selector| selector.matches_labels(labels()))
    }
}

/// For each role, its own position and those of the roles that it selects through any number of steps.
pub fn reached_roles(roles: &[&RoleSelection]) -> impl Iterator<Item = BTreeSet<usize>> + use<> {
    let selected_by = |role: &&RoleSelection| {
        // Nearly all roles select nothing, and must not cost a pass over the others.
        let candidates = if role.selectors.is_empty() { 0 } else { roles.len() };
        (0..candidates).filter(|index| role.selects(roles[*index])).collect()
    };
    let selected: Vec<Vec<usize>> = roles.iter().map(selected_by).collect();
    (0..selected.len()).map(move |start| {
        let mut reached = BTreeSet::from([start]);
        let mut pending = vec![start];
        while let Some(index) = pending.pop() {
            pending.extend(selected[index].iter().filter(|next| reached.insert(**next)));
        }
        reached
    })
}

/// Each of the ClusterRoles with the rules that it grants.
pub fn effective_rules(roles: &[Object]) -> impl Iterator<Item = (&Object, Vec<&Value>)> {
    let selections: Vec<RoleSelection> = roles.iter().map(RoleSelection::from_role).collect();
    let reached = reached_roles(&selections.iter().collect::<Vec<_>>());
    roles.iter().zip(reached).map(move |(role, reached)| {
        let sources = reached.into_iter().map(|index| &roles[index]).filter(|role| !is_pure_aggregate(role));
        (role, sources.flat_map(|source| RULES.get(source)).map(PolicyRule::json).collect())
    })
}
