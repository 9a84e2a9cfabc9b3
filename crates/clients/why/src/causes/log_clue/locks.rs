//! Explains a lock or a port of the node that a program cannot get by the other pod that may hold it.

use xebec_apimachinery::object::Object;
use xebec_model::storage::{claim_names, uses_claim};
use xebec_model::{PodPhase, pod};
use xebec_traffic::Workload;

use super::{LogClue, LogLine};
use crate::evidence::old_pods::{self, RECREATE, is_other_version};

const LOCKS: &[&str] = &["lock", "pid file", ".pid"];
const TAKEN: &[&str] = &[
    "another ",
    "already ",
    "held",
    "in use",
    "temporarily unavailable",
    "to lock",
    "to obtain",
    "to acquire",
];
const NOT_LEADING: &[&str] =
    &["not the leader", "attempting to acquire leader lease", "waiting to become leader"];

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    if line.has_any(NOT_LEADING) && !pod::is_ready(line.pod) {
        let leader = *old_pods::find(line.facts, line.pod).first()?;
        let cause =
            format!("waits to lead, while the rollout keeps the old pod {} until it is ready", leader.name());
        return Some(LogClue { cause, fix: RECREATE.to_owned() });
    }
    if line.has_any(&["address already in use"]) && pod::spec::HOST_NETWORK.get(line.pod) {
        let mut old_pods = old_pods::find(line.facts, line.pod).into_iter();
        let holder = old_pods.find(|old| pod::node_name(old) == pod::node_name(line.pod))?;
        let cause = format!("cannot get its port of the node, because the old pod {} has it", holder.name());
        return Some(LogClue { cause, fix: RECREATE.to_owned() });
    }
    if !line.has_any(LOCKS) || !line.has_any(TAKEN) {
        return None;
    }
    let others = other_pods(line);
    let (claim, holder) = claim_names(line.pod).find_map(|claim| {
        let holder = others
            .iter()
            .filter(|other| uses_claim(other, &claim))
            .max_by_key(|other| pod::is_ready(other))?;
        Some((claim, *holder))
    })?;
    let fix = if is_other_version(line.pod, holder) {
        RECREATE
    } else if Workload::from_pod(holder) == Workload::from_pod(line.pod) {
        "Run one replica, or use a StatefulSet with a claim for each."
    } else {
        "Give each of them a claim of its own."
    };
    Some(LogClue {
        cause: format!("cannot get a lock, because pod {} uses the claim {claim} too", holder.name()),
        fix: fix.to_owned(),
    })
}

/// The running pods beside this one.
fn other_pods<'a>(line: &LogLine<'a>) -> Vec<&'a Object> {
    let mut others = line.facts.in_namespace("Pod", line.pod.namespace());
    others.retain(|other| other.uid() != line.pod.uid() && pod::phase(other) == PodPhase::Running);
    others
}
