//! The remaining content of a terminating namespace, and its conditions in Kubernetes' wording,
//! which users and programs search for.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_kinds::resource::Resource;

use crate::conditions::{self, Condition};
use crate::fields::object;

/// Conditions that never report a problem: all kinds are known, and failed deletions are retried.
const SUCCESS_CONDITIONS: [(&str, &str, &str); 3] = [
    ("NamespaceDeletionDiscoveryFailure", "ResourcesDiscovered", "All resources successfully discovered"),
    (
        "NamespaceDeletionGroupVersionParsingFailure",
        "ParsedGroupVersions",
        "All legacy kube types successfully parsed",
    ),
    (
        "NamespaceDeletionContentFailure",
        "ContentDeleted",
        "All content successfully deleted, may be waiting on finalization",
    ),
];

/// The number of remaining objects by kind, and by finalizer.
#[derive(Default)]
pub(super) struct RemainingContent {
    pub(super) objects: BTreeMap<String, usize>,
    finalizers: BTreeMap<String, usize>,
}

impl RemainingContent {
    /// Counts a remaining object.
    pub(super) fn count(&mut self, row: &Resource, object: &Object) {
        *self.objects.entry(format!("{}.{}", row.plural(), row.group())).or_default() += 1;
        for finalizer in object::FINALIZERS.iter(object) {
            *self.finalizers.entry(finalizer.to_owned()).or_default() += 1;
        }
    }

    /// Writes the conditions to the namespace.
    pub(super) fn write_conditions(&self, namespace: &mut Object, now: Timestamp) {
        for (kind, reason, message) in SUCCESS_CONDITIONS {
            let message = message.to_owned();
            conditions::replace(namespace, &Condition { kind, status: "False", reason, message }, now);
        }
        let objects = format_counts(&self.objects, "has");
        let content_condition = if objects.is_empty() {
            condition_false("NamespaceContentRemaining", "ContentRemoved", "All content successfully removed")
        } else {
            let message = format!("Some resources are remaining: {objects}");
            condition_true("NamespaceContentRemaining", "SomeResourcesRemain", message)
        };
        conditions::replace(namespace, &content_condition, now);
        let finalizers = format_counts(&self.finalizers, "in");
        let finalizer_condition = if finalizers.is_empty() {
            let message = "All content-preserving finalizers finished";
            condition_false("NamespaceFinalizersRemaining", "ContentHasNoFinalizers", message)
        } else {
            let message = format!("Some content in the namespace has finalizers remaining: {finalizers}");
            condition_true("NamespaceFinalizersRemaining", "SomeFinalizersRemain", message)
        };
        conditions::replace(namespace, &finalizer_condition, now);
    }
}

fn format_counts(counts: &BTreeMap<String, usize>, word: &str) -> String {
    let entries = counts.iter().map(|(name, count)| format!("{name} {word} {count} resource instances"));
    entries.collect::<Vec<_>>().join(", ")
}

fn condition_true(kind: &'static str, reason: &'static str, message: String) -> Condition<'static> {
    Condition { kind, status: "True", reason, message }
}

fn condition_false(kind: &'static str, reason: &'static str, message: &str) -> Condition<'static> {
    Condition { kind, status: "False", reason, message: message.to_owned() }
}
