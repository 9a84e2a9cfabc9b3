//! Explains a pod by the first step of its lifecycle that has not succeeded: scheduling, volumes,
//! image, start, probes.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::pod::{condition, is_ready, node_name, phase};

use super::node;
use crate::causes::{
    failed_pod, image, log_clue, missing_reference, probe, quantity_mistake, restart, service_dependency,
    terminating, unschedulable,
};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, ContainerInfo};
use crate::evidence::json_fields::text;
use crate::evidence::log_tail;
use crate::explanation::Explanation;
use crate::wording::{ago, count, named, quoted, since};

/// Explains the state of a pod.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object) -> Explanation {
    if pod.is_terminating() {
        return terminating::pod(facts, pod);
    }
    match phase(pod) {
        "Succeeded" => return succeeded(facts, pod),
        "Failed" => return failed(facts, pod),
        _ => {}
    }
    let Some(node) = node_name(pod) else { return unschedulable::explain(facts, pod) };
    if let Some(lost) = node_is_lost(facts, pod, node) {
        return lost;
    }
    let containers = container::all(pod);
    if let Some(explained) = containers.iter().find_map(|container| held_up(facts, pod, container)) {
        return explained;
    }
    if is_ready(pod) { well(facts, pod, &containers) } else { not_ready(facts, pod, node, &containers) }
}

/// Rates a pod's state among several pods. The pod with the highest severity is explained.
pub(crate) fn severity(pod: &Object) -> u8 {
    let waits =
        |reason: &str| container::all(pod).iter().any(|container| container.waiting_reason() == reason);
    match phase(pod) {
        _ if is_ready(pod) && !pod.is_terminating() => 0,
        "Succeeded" => 0,
        _ if pod.is_terminating() => 1,
        _ if waits("ContainerCreating") || waits("PodInitializing") => 3,
        "Running" if !waits("CrashLoopBackOff") => 2,
        _ => 4,
    }
}

fn node_is_lost(facts: &ClusterFacts, pod: &Object, name: &str) -> Option<Explanation> {
    if facts.is_missing("Node", "", name) {
        let summary = format!("{} is bound to node {name}, which does not exist.", named(pod));
        let delete = facts.command(pod.namespace(), format!("delete pod {}", pod.name()));
        let fix = format!("Delete the pod with {delete}, or start an agent with the node name {name}.");
        return Some(Explanation::unhealthy(pod, summary).fix(fix));
    }
    let node = facts.find("Node", "", name).filter(|node| !is_ready(node))?;
    let summary = format!("the state of {} on that node is unknown.", named(pod));
    Some(Explanation::unhealthy(pod, summary).caused_by(node::explain(facts, node)))
}

/// Explains the problem of one container, if it has one.
fn held_up(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Option<Explanation> {
    if let Some(slip) = quantity_mistake::memory(pod, container).filter(|_| !container.is_ready()) {
        return Some(slip);
    }
    match container.waiting_reason() {
        "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => {
            Some(image::explain(pod, container))
        }
        "CreateContainerConfigError" => Some(missing_reference::explain(facts, pod, container)),
        "ContainerCreating" => missing_reference::explain_volume(facts, pod, container),
        "CrashLoopBackOff" | "RunContainerError" | "CreateContainerError" => {
            Some(restart::explain(facts, pod, container))
        }
        _ if container.init => running_init(facts, pod, container),
        _ => {
            let failed = container.status?.pointer("/state/terminated").is_some();
            // Without a readiness probe, a container counts as ready between two crashes.
            let has_recovered = container.is_ready() || probe::fails_readiness(facts, pod, container);
            let unwell =
                restart::is_unstable(facts, pod, container) || container.restarts() > 0 && !has_recovered;
            (failed || unwell).then(|| restart::explain(facts, pod, container))
        }
    }
}

fn running_init(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Option<Explanation> {
    let is_sidecar = text(container.spec, "/restartPolicy") == "Always";
    if is_sidecar || container.is_ready() {
        return None;
    }
    if !container.is_running() {
        return (container.last_termination().is_some()).then(|| restart::explain(facts, pod, container));
    }
    let since = since(container.status_text("/state/running/startedAt"), facts.now);
    let words = log_tail::of_current_run(facts, pod, container);
    if let Some(waits) = service_dependency::explain(facts, pod, container, &words.lines) {
        let summary = format!(
            "Its {} has been running{since}, and the other containers are waiting for it to finish.",
            container.named()
        );
        return Some(words.request_log(waits.reason(summary)));
    }
    let clue = log_clue::find(facts, pod, &words.lines);
    let why = clue.as_ref().map(|clue| format!(" and {}", clue.cause)).unwrap_or_default();
    let summary = format!(
        "{} is waiting for its {}, which has been running{since}{why}.",
        named(pod),
        container.named(),
    );
    let logs = facts.command(pod.namespace(), format!("logs {} -c {}", pod.name(), container.name()));
    let fix = clue.map_or_else(|| format!("Run {logs} to see why it does not finish."), |clue| clue.fix);
    let last = words.last_line().map(|line| format!("Its log ends with: {line}."));
    Some(words.request_log(Explanation::unhealthy(pod, summary).fix(fix).reason_if_some(last)))
}

fn not_ready(
    facts: &ClusterFacts,
    pod: &Object,
    node: &str,
    containers: &[ContainerInfo<'_>],
) -> Explanation {
    if let Some(container) = containers.iter().find(|it| it.is_running() && !it.is_ready() && !it.init) {
        return probe::explain(facts, pod, container);
    }
    let ready = condition(pod, "Ready").unwrap_or(&Value::Null);
    if text(ready, "/reason") == "ReadinessGatesNotReady" {
        let summary = format!(
            "{} is running, but a readiness gate is not satisfied: {}.",
            named(pod),
            quoted(text(ready, "/message"))
        );
        return Explanation::unhealthy(pod, summary)
            .fix("Check that the controller that sets this condition is running.");
    }
    let age = since(pod.text(&["metadata", "creationTimestamp"]), facts.now);
    let lead = format!("{} has been starting on node {node}{age}", named(pod));
    match facts.latest_event(pod, "FailedCreatePodSandBox").or_else(|| facts.latest_warning(pod)) {
        Some(event) => {
            let message = event.text(&["message"]);
            let summary = format!("{lead} and reports an error: {}.", quoted(message));
            let names_a_field = message.contains("spec.");
            let fix = if names_a_field {
                "Correct the manifest, delete the pod, and apply the manifest again.".to_owned()
            } else {
                format!("Check the node with `xctl why node/{node}`.")
            };
            Explanation::unhealthy(pod, summary).fix(fix)
        }
        None => Explanation::unhealthy(pod, format!("{lead}."))
            .fix("Check again in a few seconds, since nothing has failed so far."),
    }
}

fn well(facts: &ClusterFacts, pod: &Object, containers: &[ContainerInfo<'_>]) -> Explanation {
    let ready = condition(pod, "Ready").unwrap_or(&Value::Null);
    let since = since(text(ready, "/lastTransitionTime"), facts.now);
    let summary = match containers.iter().filter(|container| !container.init).count() {
        1 => format!("its container has been ready{since}"),
        many => format!("its {many} containers have been ready{since}"),
    };
    let node = pod.text(&["spec", "nodeName"]);
    let summary = format!("{} is healthy: it runs on node {node}, and {summary}.", named(pod));
    let restarted = containers.iter().filter(|container| container.restarts() > 0);
    let told = restarted.max_by_key(|container| container.restarts()).map(|container| {
        let times = count(usize::try_from(container.restarts()).unwrap_or_default(), "time");
        format!(
            "Its {} was restarted {times}{}.",
            container.named(),
            restart::describe_last_termination(facts, pod, container)
        )
    });
    Explanation::healthy(pod, summary).reason_if_some(told)
}

fn succeeded(facts: &ClusterFacts, pod: &Object) -> Explanation {
    let policy = pod.text(&["spec", "restartPolicy"]);
    let ends = container::all(pod);
    let finished = ends.iter().map(|container| container.status_text("/state/terminated/finishedAt")).max();
    let ago = ago(finished.unwrap_or_default(), facts.now);
    let ago = ago.map(|ago| format!(" {ago} ago")).unwrap_or_default();
    Explanation::healthy(
        pod,
        format!(
            "{} completed successfully{ago} and is not restarted because its restartPolicy is {policy}.",
            named(pod)
        ),
    )
}

fn failed(facts: &ClusterFacts, pod: &Object) -> Explanation {
    if let Some(given_up) = failed_pod::explain(pod) {
        return given_up;
    }
    let bad = |container: &&ContainerInfo<'_>| {
        container
            .last_termination()
            .is_some_and(|ended| ended.get("exitCode").and_then(Value::as_i64) != Some(0))
    };
    let containers = container::all(pod);
    if let Some(container) = containers.iter().find(bad) {
        return restart::explain(facts, pod, container);
    }
    let summary = format!("{} has failed permanently, and its status gives no reason.", named(pod));
    Explanation::unhealthy(pod, summary).fix("Delete the pod so that its controller replaces it.")
}
