//! Explains both sides of a preemption: the nominated pod that waits, and its victims.

use xebec_apimachinery::object::Object;
use xebec_messages::preemption::preemptor_uid;
use xebec_model::event::involved_object;
use xebec_model::pod::{is_terminal, node_name};
use xebec_model::{ConditionStatus, condition, event, pod};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::list;

const VICTIM_FIX: &str = "Add a node, or give the pod a higher priorityClassName.";

/// Explains a pending pod that waits for others to leave its nominated node.
pub(crate) fn explain_nominated(facts: &ClusterFacts, pod: &Object, opening: &str) -> Option<Explanation> {
    let node = pod::status::NOMINATED_NODE_NAME.non_empty(pod)?;
    let summary = format!("{opening}it is nominated for node {node}, where other pods make room for it.");
    let leaving: Vec<String> = facts
        .objects("Pod")
        .filter(|other| node_name(other) == Some(node) && other.is_terminating() && !is_terminal(other))
        .map(|other| format!("{}/{}", other.namespace(), other.name()))
        .collect();
    let fix = if leaving.is_empty() {
        let describe = facts.command(pod.namespace(), format!("describe pod {}", pod.name()));
        format!("If this lasts, see the scheduler's events with {describe}.")
    } else {
        format!("Wait for {} to stop.", list(&leaving))
    };
    Some(Explanation::unhealthy(pod, summary).fix(fix))
}

/// Explains why a terminating pod was deleted, if the scheduler did it.
pub(crate) fn explain_victim(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    condition::find_with(pod, "DisruptionTarget", ConditionStatus::True)
        .filter(|it| condition::REASON.get(it) == "PreemptionByScheduler")?;
    let summary = victim_summary(facts, facts.latest_event(pod, "Preempted"));
    Some(Explanation::unhealthy(pod, summary).fix(VICTIM_FIX))
}

/// Says that an object which no longer exists was preempted, as long as the Event lasts.
pub(crate) fn describe_removed_victim(
    facts: &ClusterFacts,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Option<String> {
    let event = facts.in_namespace("Event", namespace).into_iter().find(|event| {
        let subject = [involved_object::KIND, involved_object::NAME].map(|field| field.get(event));
        event::REASON.get(event) == "Preempted" && subject == [kind, name]
    })?;
    Some(format!("It {} {VICTIM_FIX}", victim_summary(facts, Some(event))))
}

/// The Event names the preemptor only by its uid.
fn victim_summary(facts: &ClusterFacts, event: Option<&Object>) -> String {
    let uid = event.and_then(|event| preemptor_uid(event::MESSAGE.get(event)));
    let preemptor = facts.objects("Pod").find(|pod| Some(pod.uid()) == uid);
    let name = preemptor.map(|pod| format!(", {}/{}", pod.namespace(), pod.name())).unwrap_or_default();
    format!("was preempted to make room for a pod of higher priority{name}.")
}
