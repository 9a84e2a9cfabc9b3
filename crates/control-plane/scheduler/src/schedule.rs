//! One scheduling pass over some pending pods.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use xebec_apimachinery::object::Object;

use crate::cluster_event::{awaited_events, helpful_events};
use crate::disruption_budgets::DisruptionBudgets;
use crate::filter::{PodFilters, deallocate};
use crate::filter_failure::summarize;
use crate::node_sample::sample_nodes;
use crate::preemption::preempt;
use crate::score::pick_node;
use crate::{
    ClusterEvent, FilterFailure, NamespacedName, ObjectUpdate, PodInfo, PodReference, SchedulingCache,
    SchedulingDecision, SchedulingOutcome,
};

/// Schedules pods in the order of `pods`. Takes each pod only after the one before it has its decision.
///
/// The cache assumes each decision at once. A pod that gets a node or a nomination holds its room there until
/// it is bound, deleted or scheduled again. If a write fails, the caller applies the stored version of each
/// updated object and each victim.
///
/// `list_budgets` returns the PodDisruptionBudgets of a namespace. Only a preemption calls it.
#[must_use]
pub fn schedule_in_order(
    cache: &mut SchedulingCache,
    pods: impl Iterator<Item = Arc<PodInfo>>,
    list_budgets: &dyn Fn(&str) -> Vec<Object>,
) -> Vec<SchedulingDecision> {
    let mut budgets = DisruptionBudgets::new(list_budgets);
    let mut decisions: Vec<_> = pods.map(|pod| schedule_pod(&pod, cache, &mut budgets)).collect();
    merge_updates(&mut decisions);
    decisions
}

/// Pods that share a claim each write it, and only the first write succeeds. So every write gets the content
/// of the last one, which includes the changes of all others.
fn merge_updates(decisions: &mut [SchedulingDecision]) {
    let mut latest = BTreeMap::new();
    for decision in decisions.iter_mut().rev() {
        let SchedulingOutcome::Reserve { updates, .. } = &mut decision.outcome else { continue };
        for ObjectUpdate { resource, object, .. } in updates {
            let key = (*resource, NamespacedName::new(object.namespace(), object.name()));
            *object = latest.entry(key).or_insert_with(|| object.clone()).clone();
        }
    }
}

fn schedule_pod(
    pod: &Arc<PodInfo>,
    cache: &mut SchedulingCache,
    budgets: &mut DisruptionBudgets<'_>,
) -> SchedulingDecision {
    let earlier_node = cache.unplace(&pod.key());
    // The search changes the cache only by whole steps, so the other pods can go on after a panic.
    let decided = catch_unwind(AssertUnwindSafe(|| {
        cache.track_spread(pod);
        match find_node(pod, cache) {
            Ok(outcome) => (outcome, Vec::new()),
            Err(failures) => make_room(pod, cache, &failures, budgets),
        }
    }));
    let (outcome, helpful) = decided.unwrap_or_else(|_| {
        let message =
            "the scheduler panicked on this pod: report this defect with the log of the leading master";
        (SchedulingOutcome::Unschedulable { message: message.to_owned(), nomination: None }, Vec::new())
    });
    if earlier_node.is_some_and(|earlier| outcome.node() != Some(&earlier)) {
        cache.report(ClusterEvent::PodLeft);
    }
    assume(pod, &outcome, cache);
    SchedulingDecision {
        pod: PodReference::from_pod(pod),
        awaited: awaited_events(pod, &outcome, helpful),
        outcome,
    }
}

/// The outcome on the best feasible node, or the failures of all nodes.
fn find_node(pod: &PodInfo, cache: &mut SchedulingCache) -> Result<SchedulingOutcome, Vec<FilterFailure>> {
    let filters = PodFilters::new(pod, cache).map_err(|failure| vec![failure])?;
    let nominated = cache.node_index(&pod.nominated_node).map(|index| &cache.nodes[index]);
    if let Some(node) = nominated.filter(|node| filters.check(node).is_empty()) {
        return Ok(filters.outcome_on(node));
    }
    let sample = sample_nodes(pod, cache, &filters).map_err(|failure| vec![failure])?;
    let Some(index) = pick_node(pod, cache, &sample.feasible) else {
        let failures: Vec<_> = cache.nodes.iter().flat_map(|node| filters.check(node)).collect();
        debug_assert!(failures.len() >= cache.nodes.len(), "every rejected node has a reason");
        return Err(failures);
    };
    let outcome = filters.outcome_on(&cache.nodes[index]);
    cache.next_node = sample.next_node;
    Ok(outcome)
}

/// The outcome for a pod that fits nowhere, and the events that can help it.
fn make_room(
    pod: &PodInfo,
    cache: &mut SchedulingCache,
    failures: &[FilterFailure],
    budgets: &mut DisruptionBudgets<'_>,
) -> (SchedulingOutcome, Vec<ClusterEvent>) {
    let message = summarize_failures(cache, failures);
    let awaited = helpful_events(pod, failures);
    let updates = deallocate(pod, failures, &cache.devices);
    if !updates.is_empty() {
        return (SchedulingOutcome::Deallocate { updates }, awaited);
    }
    let may_help = cache.nodes.iter().any(|node| node.has_pods_below(pod.priority));
    if !may_help || failures.iter().any(FilterFailure::rejects_every_node) {
        return (SchedulingOutcome::Unschedulable { message, nomination: None }, awaited);
    }
    let (nomination, result) = preempt(pod, cache, budgets);
    // The room may have been held only by pods that are not bound.
    if nomination.as_ref().is_some_and(|nomination| nomination.victims.is_empty())
        && let Ok(outcome) = find_node(pod, cache)
    {
        return (outcome, Vec::new());
    }
    let message = format!("{message} preemption: {result}");
    (SchedulingOutcome::Unschedulable { message, nomination }, awaited)
}

fn summarize_failures(cache: &SchedulingCache, failures: &[FilterFailure]) -> String {
    match failures {
        [failure] if failure.rejects_every_node() => {
            format!("0/{} nodes are available: {failure}.", cache.nodes.len())
        }
        _ => summarize(cache.nodes.len(), failures),
    }
}

/// Shows an outcome to later pods.
fn assume(pod: &Arc<PodInfo>, outcome: &SchedulingOutcome, cache: &mut SchedulingCache) {
    if let SchedulingOutcome::Bind { node } = outcome {
        cache.report_placed(pod);
        return cache.place(node, Arc::new(PodInfo::clone(pod).into_bound()));
    }
    // Devices count as free only once that is stored.
    let Some(node) = outcome.node() else { return };
    cache.place(node, Arc::new(PodInfo { is_placeholder: true, ..PodInfo::clone(pod) }));
    for update in outcome.updates() {
        cache.apply(update.resource, &update.object, false);
    }
}

#[cfg(test)]
mod tests;
