//! Makes room for a pod that fits nowhere, at the cost of pods with a lower priority.
//!
//! Such pods count as gone once they are terminating. A later pass, even that of another leader, therefore
//! finds the same room and takes no further victims. So the scheduler does not remember a preemption.

mod system_rollout;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use self::system_rollout::{is_system_pod, spares_user_pods};
use crate::disruption_budgets::DisruptionBudgets;
use crate::filter::PodFilters;
use crate::filter_failure::summarize;
use crate::{ClusterEvent, FilterFailure, NodeInfo, Nomination, PodInfo, PodReference, SchedulingCache};

/// The search ends with this many nodes on which no budget would be violated.
const MAX_CANDIDATES: usize = 100;

/// Nominates a node if that helps, and clears the room on it. The text says how it went, in
/// Kubernetes' words.
pub(crate) fn preempt(
    pod: &PodInfo,
    cache: &mut SchedulingCache,
    budgets: &mut DisruptionBudgets<'_>,
) -> (Option<Nomination>, String) {
    if !pod.may_preempt {
        return (None, "not eligible due to preemptionPolicy=Never.".to_owned());
    }
    let (nodes, filters) = match PodFilters::new(pod, cache) {
        Ok(filters) => (&cache.nodes, filters),
        Err(failure) => return (None, format!("{failure}.")),
    };
    let search = VictimSearch { pod, spares_users: spares_user_pods(pod, nodes), filters, budgets };
    let (index, victims): (usize, Vec<PodReference>) = match search.pick_node(nodes) {
        Ok((index, victims)) => (index, victims.pods.into_iter().map(PodReference::from_pod).collect()),
        Err(reasons) => return (None, summarize(nodes.len(), reasons)),
    };
    let node = nodes[index].name.clone();
    clear_room(pod, cache, index, &victims, budgets);
    let result = match victims.len() {
        0 => "not eligible due to a terminating pod on the nominated node.".to_owned(),
        count => format!("found a potential placement for pod on node {node}, preempting {count} victims"),
    };
    (Some(Nomination { node, victims }), result)
}

/// Shows a preemption to later pods. The victims count as terminating, and pods of lower priority that only
/// hold room on the node are scheduled again.
fn clear_room(
    pod: &PodInfo,
    cache: &mut SchedulingCache,
    index: usize,
    victims: &[PodReference],
    budgets: &mut DisruptionBudgets<'_>,
) {
    let uids: BTreeSet<&String> = victims.iter().map(|victim| &victim.uid).collect();
    let node = cache.nodes[index].name.clone();
    let others = cache.nodes[index].pods.clone();
    for other in others {
        if uids.contains(&other.uid) {
            budgets.charge(&other);
            cache.replace(&node, Arc::new(PodInfo { is_terminating: true, ..PodInfo::clone(&other) }));
        } else if other.is_placeholder && other.priority < pod.priority {
            cache.release(&other.key());
            cache.report(ClusterEvent::Node(node.clone()));
        }
    }
}

/// Whether `pod` can get the room of `other`. A replacement waits for the pod that it replaces, so that
/// restarting an important pod on a full node costs no other.
fn yields_to(other: &PodInfo, pod: &PodInfo) -> bool {
    let is_predecessor =
        other.is_terminating && !pod.owner_uid.is_empty() && other.owner_uid == pod.owner_uid;
    other.priority < pod.priority || is_predecessor
}

/// Orders pods by what their loss costs: by priority, then by age.
fn importance(pod: &PodInfo) -> (i64, Reverse<&str>) {
    (pod.priority, Reverse(&pod.created))
}

/// The pods that must leave one node.
struct VictimSet<'a> {
    pods: Vec<&'a PodInfo>,
    /// How many of them their budgets cannot spare.
    violations: usize,
}

impl<'a> VictimSet<'a> {
    /// Orders nodes by budget violations, the highest priority of a victim, the number of victims, their
    /// other priorities, and the age of the most important one.
    fn cost(&self) -> impl Ord + use<'a> {
        let (highest, age) = self.pods.iter().copied().map(importance).max().unzip();
        let sum: i128 = self.pods.iter().map(|pod| i128::from(pod.priority)).sum();
        (self.violations, highest, self.pods.len(), sum, age)
    }
}

/// The search for one pod. Trying a node leaves the filters and the budgets as they were.
struct VictimSearch<'a, 'b> {
    pod: &'a PodInfo,
    /// Whether only system pods may be victims.
    spares_users: bool,
    filters: PodFilters<'a>,
    budgets: &'a mut DisruptionBudgets<'b>,
}

impl<'a> VictimSearch<'a, '_> {
    /// The index and the victims of the cheapest node, or the reasons of all nodes.
    fn pick_node(mut self, nodes: &'a [NodeInfo]) -> Result<(usize, VictimSet<'a>), Vec<String>> {
        let mut candidates = Vec::new();
        let mut reasons = Vec::new();
        let mut within_budget = 0;
        let first = nodes.iter().position(|node| node.name == self.pod.nominated_node).unwrap_or(0);
        for index in (first..nodes.len()).chain(0..first) {
            match self.try_node(&nodes[index]) {
                Ok(victims) if victims.pods.is_empty() => return Ok((index, victims)),
                Ok(victims) => {
                    within_budget += usize::from(victims.violations == 0);
                    candidates.push((index, victims));
                }
                Err(more) => reasons.extend(more),
            }
            if within_budget == MAX_CANDIDATES {
                break;
            }
        }
        candidates.into_iter().min_by_key(|(_, victims)| victims.cost()).ok_or(reasons)
    }

    fn try_node(&mut self, node: &'a NodeInfo) -> Result<VictimSet<'a>, Vec<String>> {
        let pod = self.pod;
        let spares_users = self.spares_users;
        let yields = |other: &PodInfo| yields_to(other, pod) && (!spares_users || is_system_pod(other));
        if !self.filters.check(node).iter().all(FilterFailure::is_caused_by_pods) {
            return Err(vec!["Preemption is not helpful for scheduling".to_owned()]);
        }
        let removable = node.pods.iter().filter(|other| yields(other));
        if removable.clone().next().is_none() {
            return Err(vec!["No preemption victims found for incoming pod".to_owned()]);
        }
        removable.clone().for_each(|other| self.filters.recount(other, node, -1));
        let emptied = node.without_pods(yields);
        let failures = self.filters.check(&emptied);
        if !failures.is_empty() {
            removable.for_each(|other| self.filters.recount(other, node, 1));
            return Err(failures.iter().map(ToString::to_string).collect());
        }
        let (leaving, staying): (Vec<_>, _) =
            removable.partition(|other| other.is_terminating || other.is_placeholder);
        let pods = self.reprieve(node, emptied, staying);
        debug_assert!(pods.iter().all(|victim| !victim.is_terminating), "a pod is a victim only once");
        debug_assert!(
            pods.iter().all(|victim| victim.priority < pod.priority),
            "victims have a lower priority"
        );
        for other in leaving.into_iter().map(Arc::as_ref).chain(pods.iter().copied()) {
            self.filters.recount(other, node, 1);
        }
        let violations = self.budgets.violations(&pods).into_iter().filter(|violates| *violates).count();
        Ok(VictimSet { pods, violations })
    }

    /// Puts pods back on the `emptied` node as long as the preemptor fits, and returns the others. Those
    /// that their budgets cannot spare come first, then the more important ones.
    fn reprieve(
        &mut self,
        node: &'a NodeInfo,
        mut emptied: NodeInfo,
        mut pods: Vec<&'a Arc<PodInfo>>,
    ) -> Vec<&'a PodInfo> {
        pods.sort_by(|one, other| importance(one).cmp(&importance(other)));
        let violations = self.budgets.violations(&pods.iter().copied().map(Arc::as_ref).collect::<Vec<_>>());
        let mut queue: Vec<_> = violations.into_iter().zip(pods).collect();
        queue.sort_by_key(|(violates, _)| *violates);
        let mut victims = Vec::new();
        for (_, other) in queue.into_iter().rev() {
            self.filters.recount(other, node, 1);
            if !emptied.add_if(other, |node| self.filters.check(node).is_empty()) {
                self.filters.recount(other, node, -1);
                victims.push(other.as_ref());
            }
        }
        victims
    }
}

#[cfg(test)]
mod tests;
