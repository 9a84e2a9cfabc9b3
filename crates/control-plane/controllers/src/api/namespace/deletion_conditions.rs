//! The conditions of a terminating namespace in Kubernetes' wording, which users and programs search for.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::remaining_content::RemainingContent;

use crate::conditions::{self, NewCondition};

/// The reason and the message of a condition that is true.
struct DeletionProblem {
    reason: &'static str,
    message: String,
}

/// Writes the conditions to the namespace.
pub(super) fn write(namespace: &mut Object, remaining: &RemainingContent, now: Timestamp) {
    let mut set = |kind, (reason, message): (&'static str, &str), problem: Option<DeletionProblem>| {
        let status = problem.is_some().into();
        let (reason, message) = match problem {
            Some(problem) => (problem.reason, problem.message),
            None => (reason, message.to_owned()),
        };
        conditions::replace(namespace, &NewCondition { kind, status, reason, message }, now);
    };
    set(
        "NamespaceDeletionDiscoveryFailure",
        ("ResourcesDiscovered", "All resources successfully discovered"),
        discovery_problem(&remaining.stale_versions),
    );
    set(
        "NamespaceDeletionGroupVersionParsingFailure",
        ("ParsedGroupVersions", "All legacy kube types successfully parsed"),
        None,
    );
    set(
        "NamespaceDeletionContentFailure",
        ("ContentDeleted", "All content successfully deleted, may be waiting on finalization"),
        content_problem(&remaining.failures),
    );
    set(
        "NamespaceContentRemaining",
        ("ContentRemoved", "All content successfully removed"),
        format_counts(&remaining.objects, "has").map(|counts| DeletionProblem {
            reason: "SomeResourcesRemain",
            message: format!("Some resources are remaining: {counts}"),
        }),
    );
    set(
        "NamespaceFinalizersRemaining",
        ("ContentHasNoFinalizers", "All content-preserving finalizers finished"),
        format_counts(&remaining.finalizers, "in").map(|counts| DeletionProblem {
            reason: "SomeFinalizersRemain",
            message: format!("Some content in the namespace has finalizers remaining: {counts}"),
        }),
    );
}

fn discovery_problem(versions: &BTreeSet<String>) -> Option<DeletionProblem> {
    let causes = join(versions.iter().map(|name| format!("{name}: stale GroupVersion discovery: {name}")))?;
    let message = format!(
        "Discovery failed for some groups, {} failing: unable to retrieve the complete list of server \
         APIs: {causes}",
        versions.len()
    );
    Some(DeletionProblem { reason: "DiscoveryFailed", message })
}

fn content_problem(failures: &BTreeSet<String>) -> Option<DeletionProblem> {
    let count = failures.len();
    let causes = join(failures.iter().cloned())?;
    Some(DeletionProblem {
        reason: "ContentDeletionFailed",
        message: format!("Failed to delete all resource types, {count} remaining: {causes}"),
    })
}

fn format_counts(counts: &BTreeMap<String, usize>, word: &str) -> Option<String> {
    join(counts.iter().map(|(name, count)| format!("{name} {word} {count} resource instances")))
}

fn join(entries: impl Iterator<Item = String>) -> Option<String> {
    entries.reduce(|all, entry| all + ", " + &entry)
}
