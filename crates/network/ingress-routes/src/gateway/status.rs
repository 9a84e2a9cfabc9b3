//! Writes a status of the Gateway API over the stored one. What other controllers wrote stays, and so does the time
//! of a condition whose status is unchanged.

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_json::{Map, json};
use xebec_model::object;

use super::references::GatewayProblem;
use super::spec::{GATEWAY_CONTROLLER, ObjectReference};

/// The types of conditions that this controller writes, and removes when they no longer apply.
const OWN_CONDITIONS: [&str; 8] = [
    "OverlappingTLSConfig",
    "Accepted",
    "Programmed",
    "ResolvedRefs",
    "Conflicted",
    "PartiallyInvalid",
    "InsecureFrontendValidationMode",
    "DefaultGateway",
];
/// The most entries that the CRDs allow in `parents` and in `ancestors`.
const MAX_PARENTS: usize = 32;
pub(super) const MAX_ANCESTORS: usize = 16;

/// The status of any kind, or an entry in one. The default withdraws this controller's entries from a route or a
/// policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GatewayStatus {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) conditions: Vec<StatusCondition>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) listeners: Vec<Self>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) parents: Option<Vec<Self>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ancestors: Option<Vec<Self>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) controller_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) parent_ref: Option<ObjectReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ancestor_ref: Option<ObjectReference>,
    /// The fields that are simply replaced.
    #[serde(flatten)]
    pub(super) details: Map,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct StatusCondition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    message: String,
    last_transition_time: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    observed_generation: Option<i64>,
}

impl StatusCondition {
    pub(super) fn new(kind: &str, is_true: bool, reason: &str, message: &str) -> Self {
        debug_assert!(OWN_CONDITIONS.contains(&kind), "{kind} would never be removed");
        let status = if is_true { "True" } else { "False" };
        Self {
            kind: kind.to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: message.to_owned(),
            ..Self::default()
        }
    }

    /// A condition that is true unless there is a problem.
    pub(super) fn unless(kind: &str, problem: Option<&GatewayProblem>) -> Self {
        match problem {
            None => Self::new(kind, true, kind, ""),
            Some(problem) => Self::new(kind, false, problem.reason, &problem.message),
        }
    }

    fn is_problem(&self) -> bool {
        match self.kind.as_str() {
            "Accepted" | "Programmed" | "ResolvedRefs" => self.status != "True",
            "PartiallyInvalid" => self.status == "True",
            _ => false,
        }
    }
}

impl GatewayStatus {
    /// The stored status.
    #[must_use]
    pub fn from_object(object: &Object) -> Self {
        object::STATUS.json(object).and_then(|status| Self::deserialize(status).ok()).unwrap_or_default()
    }

    /// The object with this status, unless that changes nothing.
    #[must_use]
    pub fn apply(mut self, object: &Object, now: &str) -> Option<Object> {
        let stored = Self::from_object(object);
        self.merge(&stored, object.generation(), now);
        (self != stored).then(|| {
            let mut new = object.clone();
            object::STATUS.set(&mut new, json!(self));
            new
        })
    }

    /// Whether any controller has written a condition.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.conditions.iter().any(|it| it.status != "Unknown") || self.entries().next().is_some()
    }

    /// The reason and the message of the first problem. Entries and unresolved references come first, because
    /// they cause the other problems.
    #[must_use]
    pub fn first_problem(&self) -> Option<(&str, String)> {
        let of_entries = self.entries().find_map(|entry| {
            let (reason, message) = entry.first_problem()?;
            let subject = match entry.parent_ref.as_ref().or(entry.ancestor_ref.as_ref()) {
                Some(parent) => format!("{} {}", parent.kind, parent.name),
                None => format!("listener {}", entry.name.as_ref()?),
            };
            Some((reason, format!("{subject}: {message}")))
        });
        let own =
            self.conditions.iter().filter(|it| it.is_problem()).min_by_key(|it| it.kind != "ResolvedRefs");
        of_entries.or(own.map(|it| (it.reason.as_str(), it.message.clone())))
    }

    /// Whether listeners are reported for this generation of the object.
    pub(super) fn has_listeners_of(&self, generation: i64) -> bool {
        self.listeners
            .iter()
            .flat_map(|it| &it.conditions)
            .any(|it| it.observed_generation == Some(generation))
    }

    fn entries(&self) -> impl Iterator<Item = &Self> {
        self.listeners.iter().chain([&self.parents, &self.ancestors].into_iter().flatten().flatten())
    }

    /// Whether both entries are by the same controller, and about the same listener or parent.
    fn is_same_entry(&self, other: &Self) -> bool {
        self.name == other.name
            && self.controller_name == other.controller_name
            && self.parent_ref == other.parent_ref
            && self.ancestor_ref == other.ancestor_ref
    }

    fn merge(&mut self, stored: &Self, generation: i64, now: &str) {
        for new in &mut self.conditions {
            let same = stored.conditions.iter().find(|old| old.kind == new.kind && old.status == new.status);
            new.last_transition_time = same.map_or(now, |old| &old.last_transition_time).to_owned();
            new.observed_generation = Some(generation);
        }
        self.conditions.extend(
            stored.conditions.iter().filter(|it| !OWN_CONDITIONS.contains(&it.kind.as_str())).cloned(),
        );
        let shared = [&mut self.parents, &mut self.ancestors].into_iter().flatten().flatten();
        for entry in self.listeners.iter_mut().chain(shared) {
            let old = stored.entries().find(|old| old.is_same_entry(entry));
            entry.merge(old.unwrap_or(&Self::default()), generation, now);
        }
        self.parents = share_list(self.parents.take(), stored.parents.as_deref(), MAX_PARENTS);
        self.ancestors = share_list(self.ancestors.take(), stored.ancestors.as_deref(), MAX_ANCESTORS);
    }
}

/// Merges this controller's entries into a list that it shares with others. They keep their places, because
/// two controllers that each moved theirs to the end would never stop writing.
fn share_list(
    own: Option<Vec<GatewayStatus>>,
    stored: Option<&[GatewayStatus]>,
    limit: usize,
) -> Option<Vec<GatewayStatus>> {
    let Some(stored) = stored else { return own };
    let mut own = own.into_iter().flatten();
    let replace = |old: &GatewayStatus| {
        if old.controller_name.as_deref() == Some(GATEWAY_CONTROLLER) {
            own.next()
        } else {
            Some(old.clone())
        }
    };
    let kept: Vec<_> = stored.iter().filter_map(replace).collect();
    Some(kept.into_iter().chain(own).take(limit).collect())
}
