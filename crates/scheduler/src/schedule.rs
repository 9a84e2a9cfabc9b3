//! One scheduling pass over all pending pods.

use std::cmp::Reverse;
use std::sync::Arc;

use xebec_api::object::Object;

use crate::decision::{SchedulingDecision, SchedulingOutcome};
use crate::disruption_budgets::DisruptionBudgets;
use crate::filter::filter_failures;
use crate::filter_failure::summarize;
use crate::preemption::preempt;
use crate::score::pick_node;
use crate::{NamespaceLabels, NodeInfo, PodInfo};

/// Schedules pods by descending priority, then by age. Each scheduled pod uses resources of its
/// node, which later pods cannot use. So does a nominated pod, which goes first among its equals.
///
/// `list_budgets` returns the PodDisruptionBudgets of a namespace. Only a preemption calls it.
#[must_use]
pub fn schedule(
    nodes: &[NodeInfo],
    pods: &[Arc<PodInfo>],
    namespaces: &NamespaceLabels,
    list_budgets: &dyn Fn(&str) -> Vec<Object>,
) -> Vec<SchedulingDecision> {
    let mut nodes = nodes.to_vec();
    let mut budgets = DisruptionBudgets::new(list_budgets);
    let mut queue: Vec<&Arc<PodInfo>> = pods.iter().collect();
    queue.sort_by_key(|pod| {
        (Reverse(pod.priority), pod.nominated_node.is_empty(), &pod.created, &pod.namespace, &pod.name)
    });
    queue
        .into_iter()
        .map(|pod| SchedulingDecision {
            namespace: pod.namespace.clone(),
            name: pod.name.clone(),
            uid: pod.uid.clone(),
            outcome: schedule_pod(pod, &mut nodes, namespaces, &mut budgets),
        })
        .collect()
}

fn schedule_pod(
    pod: &Arc<PodInfo>,
    nodes: &mut [NodeInfo],
    namespaces: &NamespaceLabels,
    budgets: &mut DisruptionBudgets<'_>,
) -> SchedulingOutcome {
    let failures = filter_failures(pod, nodes, namespaces);
    let feasible: Vec<usize> = (0..nodes.len()).filter(|index| failures[*index].is_empty()).collect();
    let nominated = feasible.iter().copied().find(|index| nodes[*index].name == pod.nominated_node);
    if let Some(index) = nominated.or_else(|| pick_node(pod, nodes, &feasible, namespaces)) {
        nodes[index].add(pod);
        return SchedulingOutcome::Bind { node: nodes[index].name.clone() };
    }
    let message = summarize(nodes.len(), failures.iter().flatten());
    if !nodes.iter().any(|node| node.has_pods_below(pod.priority)) {
        return SchedulingOutcome::Unschedulable { message, nomination: None };
    }
    let (nomination, result) = preempt(pod, nodes, namespaces, budgets);
    SchedulingOutcome::Unschedulable { message: format!("{message} preemption: {result}"), nomination }
}

#[cfg(test)]
mod tests;
