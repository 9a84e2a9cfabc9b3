//! Explains a pod by the first step of its lifecycle that has not succeeded: scheduling, volumes,
//! image, start, probes.

use xebec_apimachinery::object::Object;
use xebec_messages::container_start::blames_manifest;
use xebec_model::container::is_sidecar;
use xebec_model::container_state_terminated::{EXIT_CODE, REASON};
use xebec_model::container_status::state;
use xebec_model::pod::{is_ready, node_name, phase, spec};
use xebec_model::{PodPhase, condition, event, object};

use super::node;
use crate::causes::{
    failed_pod, image, log_clue, missing_data, missing_reference, mutual_waits, predecessor, preemption,
    probe, quantity_mistake, replicated_volume, restart, service_dependency, terminating, traffic,
    unbound_claim, unschedulable,
};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, ContainerInfo};
use crate::evidence::log_tail;
use crate::explanation::Explanation;
use crate::wording::{ago, count, inline_message, kind_and_name, since};

/// Explains the state of a pod.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object) -> Explanation {
    if pod.is_terminating() {
        let deletion = terminating::explain_pod(facts, pod);
        return match preemption::explain_victim(facts, pod) {
            Some(cause) => cause.merge(deletion),
            None => deletion,
        };
    }
    match phase(pod) {
        PodPhase::Succeeded => return explain_succeeded(facts, pod),
        PodPhase::Failed => return explain_failed(facts, pod),
        _ => {}
    }
    if let Some(outage) = replicated_volume::explain_pod(facts, pod) {
        return outage;
    }
    let Some(node) = node_name(pod) else {
        return unbound_claim::explain_pod(facts, pod).unwrap_or_else(|| unschedulable::explain(facts, pod));
    };
    if let Some(lost) = explain_lost_node(facts, pod, node) {
        return lost;
    }
    if let Some(missing) = missing_data::find(pod) {
        return missing_data::explain(pod, pod, &missing);
    }
    if let Some(explanation) = mutual_waits::explain_endless_helper(pod) {
        return explanation;
    }
    let containers = container::in_start_order(pod);
    let trouble = match containers.iter().find_map(|container| explain_container(facts, pod, container)) {
        Some(explanation) => explanation,
        None if is_ready(pod) => {
            return traffic::check_pods(facts, pod, &[pod], explain_healthy(facts, pod, &containers));
        }
        None => predecessor::explain(facts, pod)
            .unwrap_or_else(|| explain_not_ready(facts, pod, node, &containers)),
    };
    if containers.iter().any(may_wait_for_a_call) {
        traffic::add_blocked_call(facts, pod, trouble)
    } else {
        trouble
    }
}

/// Whether the container's trouble can come from a call that fails: its program has run, and has memory enough.
fn may_wait_for_a_call(container: &ContainerInfo<'_>) -> bool {
    match container.last_termination() {
        Some(termination) => !matches!(REASON.get(termination), "OOMKilled" | "StartError" | "Completed"),
        None => container.is_running() && !container.is_ready(),
    }
}

/// Rates a pod's state among several pods. The pod with the highest severity is explained.
pub(crate) fn severity(pod: &Object) -> u8 {
    let is_waiting = |reason: &str| {
        container::in_start_order(pod).iter().any(|container| container.waiting_reason() == reason)
    };
    match phase(pod) {
        _ if is_ready(pod) && !pod.is_terminating() => 0,
        PodPhase::Succeeded => 0,
        _ if pod.is_terminating() => 1,
        _ if is_waiting("ContainerCreating") || is_waiting("PodInitializing") => 3,
        PodPhase::Running if !is_waiting("CrashLoopBackOff") => 2,
        _ => 4,
    }
}

fn explain_lost_node(facts: &ClusterFacts, pod: &Object, name: &str) -> Option<Explanation> {
    if facts.is_missing("Node", "", name) {
        let summary = format!("is bound to node {name}, which does not exist.");
        let delete = facts.command(pod.namespace(), format!("delete pod {}", pod.name()));
        let fix = format!("Delete the pod with {delete}, or start an agent with the node name {name}.");
        return Some(Explanation::unhealthy(pod, summary).fix(fix));
    }
    let node = facts.find("Node", "", name).filter(|node| !is_ready(node))?;
    let summary = format!("the state of {} on that node is unknown.", kind_and_name(pod));
    Some(Explanation::from_sentence(pod, summary).caused_by(node::explain(facts, node)))
}

/// Explains the problem of one container, if it has one.
fn explain_container(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    if let Some(mistake) = quantity_mistake::explain_memory_limit(pod, container)
        && !container.is_ready()
    {
        return Some(mistake);
    }
    match container.waiting_reason() {
        "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => {
            Some(image::explain(facts, pod, container))
        }
        "CreateContainerConfigError" => Some(missing_reference::explain(facts, pod, container)),
        "ContainerCreating" => image::explain_running_pull(facts, pod, container)
            .or_else(|| missing_reference::explain_volume(facts, pod, container)),
        "PodInitializing" if container.last_termination().is_none() => {
            image::explain_running_pull(facts, pod, container)
        }
        "CrashLoopBackOff" | "RunContainerError" | "CreateContainerError" => {
            Some(restart::explain(facts, pod, container))
        }
        _ if container.init => explain_init_container(facts, pod, container),
        _ => {
            let failed = state::TERMINATED.is_set(container.status);
            // Without a readiness probe, a container counts as ready between two crashes.
            let has_recovered = container.is_ready() || probe::fails_readiness(facts, pod, container);
            let is_unhealthy =
                restart::is_unstable(facts, pod, container) || container.restarts() > 0 && !has_recovered;
            (failed || is_unhealthy).then(|| restart::explain(facts, pod, container))
        }
    }
}

fn explain_init_container(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    if is_sidecar(container.spec) || container.is_ready() {
        return None;
    }
    if !container.is_running() {
        return (container.last_termination().is_some()).then(|| restart::explain(facts, pod, container));
    }
    let since = since(container.running_since(), facts.now);
    let log = log_tail::for_current_run(facts, pod, container);
    if let Some(dependency) = service_dependency::explain(facts, pod, container, &log.lines) {
        let summary = format!(
            "Its {} has been running{since}, and the other containers are waiting for it to finish.",
            container.description()
        );
        return Some(log.request_log(dependency.reason(summary)));
    }
    let clue = log_clue::find(facts, pod, container.spec, &log.lines);
    let cause = clue.as_ref().map(|clue| format!(" and {}", clue.cause)).unwrap_or_default();
    let summary =
        format!("is waiting for its {}, which has been running{since}{cause}.", container.description());
    let logs = facts.command(pod.namespace(), format!("logs {} -c {}", pod.name(), container.name()));
    let fix = clue.map_or_else(|| format!("Run {logs} to see why it does not finish."), |clue| clue.fix);
    let last = log.last_line().map(|line| format!("Its log ends with: {line}."));
    Some(log.request_log(Explanation::unhealthy(pod, summary).fix(fix).reason_if_some(last)))
}

fn explain_not_ready(
    facts: &ClusterFacts,
    pod: &Object,
    node: &str,
    containers: &[ContainerInfo<'_>],
) -> Explanation {
    if let Some(container) = containers.iter().find(|it| it.is_running() && !it.is_ready() && !it.init) {
        return mutual_waits::check_hidden_peers(
            facts,
            pod,
            container,
            probe::explain(facts, pod, container),
        );
    }
    let ready = condition::get(pod, "Ready");
    if condition::REASON.get(ready) == "ReadinessGatesNotReady" {
        let summary = format!(
            "is running, but a readiness gate is not satisfied: {}.",
            inline_message(condition::MESSAGE.get(ready))
        );
        return Explanation::unhealthy(pod, summary)
            .fix("Check that the controller that sets this condition is running.");
    }
    let age = since(object::metadata::CREATION_TIMESTAMP.text(pod), facts.now);
    let opening = format!("has been starting on node {node}{age}");
    match facts.latest_event(pod, "FailedCreatePodSandBox").or_else(|| facts.latest_warning(pod)) {
        Some(event) => {
            let message = event::MESSAGE.get(event);
            let summary = format!("{opening} and reports an error: {}.", inline_message(message));
            let fix = if blames_manifest(message) {
                "Correct the manifest, delete the pod, and apply the manifest again.".to_owned()
            } else {
                format!("Check the node with `xctl why node/{node}`.")
            };
            Explanation::unhealthy(pod, summary).fix(fix)
        }
        None => Explanation::unhealthy(pod, format!("{opening}."))
            .fix("Check again in a few seconds, since nothing has failed so far."),
    }
}

fn explain_healthy(facts: &ClusterFacts, pod: &Object, containers: &[ContainerInfo<'_>]) -> Explanation {
    let ready = condition::get(pod, "Ready");
    let since = since(condition::LAST_TRANSITION_TIME.text(ready), facts.now);
    let summary = match containers.iter().filter(|container| !container.init).count() {
        1 => format!("its container has been ready{since}"),
        many => format!("its {many} containers have been ready{since}"),
    };
    let node = spec::NODE_NAME.get(pod);
    let summary = format!("is healthy: it runs on node {node}, and {summary}.");
    let restarted = containers.iter().filter(|container| container.restarts() > 0);
    let restart_note = restarted.max_by_key(|container| container.restarts()).map(|container| {
        let times = count(container.restarts(), "time");
        format!(
            "Its {} was restarted {times}{}.",
            container.description(),
            restart::describe_last_termination(facts, pod, container)
        )
    });
    Explanation::healthy(pod, summary).reason_if_some(restart_note)
}

fn explain_succeeded(facts: &ClusterFacts, pod: &Object) -> Explanation {
    let policy = spec::RESTART_POLICY.text(pod);
    let containers = container::in_start_order(pod);
    let finished =
        containers.iter().map(|container| state::terminated::FINISHED_AT.text(container.status)).max();
    let ago = ago(finished.unwrap_or_default(), facts.now);
    let ago = ago.map(|ago| format!(" {ago} ago")).unwrap_or_default();
    let summary =
        format!("completed successfully{ago} and is not restarted because its restartPolicy is {policy}.");
    Explanation::healthy(pod, summary)
}

fn explain_failed(facts: &ClusterFacts, pod: &Object) -> Explanation {
    if let Some(explanation) = failed_pod::explain(pod) {
        return explanation;
    }
    let has_failed = |container: &&ContainerInfo<'_>| {
        container.last_termination().is_some_and(|termination| EXIT_CODE.find(termination) != Some(0))
    };
    let containers = container::in_start_order(pod);
    if let Some(container) = containers.iter().find(has_failed) {
        let trouble = restart::explain(facts, pod, container);
        return if may_wait_for_a_call(container) {
            traffic::add_blocked_call(facts, pod, trouble)
        } else {
            trouble
        };
    }
    let summary = "has failed permanently, and its status gives no reason.";
    Explanation::unhealthy(pod, summary).fix("Delete the pod so that its controller replaces it.")
}
