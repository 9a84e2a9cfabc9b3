//! Builds a pod's conditions with the reasons and messages of Kubernetes. The merge adds their times.

use xebec_json::json;
use xebec_model::{Condition, ConditionStatus, PodPhase, condition, pod, pod_readiness_gate};

use super::container::ContainerSummary;
use super::input::StatusInput;
use super::size::resize_conditions;
use crate::pod::machine::restart_all::has_restart_all_rule;

/// All conditions, in the order of Kubernetes.
pub(super) fn pod_conditions(
    input: &StatusInput<'_>,
    init: &[ContainerSummary],
    containers: &[ContainerSummary],
    phase: PodPhase,
) -> Vec<Condition> {
    let sandbox = input.sandbox.is_some_and(|sandbox| sandbox.alive);
    let ready = containers_ready(init, containers, phase);
    let mut all = vec![
        condition("PodReadyToStartContainers", sandbox, None),
        initialized(init, phase),
        condition_from_result("Ready", ready.clone().and_then(|()| check_readiness_gates(input))),
        condition_from_result("ContainersReady", ready),
        condition("PodScheduled", true, None),
    ];
    all.extend(disruption(input));
    all.extend(resize_conditions(input));
    all.extend(has_restart_all_rule(input.pod).then(|| all_containers_restarting(input)));
    all
}

/// True from the exit that matched a restart rule until the other containers have ended.
fn all_containers_restarting(input: &StatusInput<'_>) -> Condition {
    let is_killing =
        input.sandbox.is_some_and(|sandbox| input.history.runs_to_kill(sandbox).next().is_some());
    let cause = || ("RestartAllContainersStarted", "container exited with restart policy rule".to_owned());
    condition("AllContainersRestarting", is_killing, is_killing.then(cause))
}

/// The condition of a pod that ended because its node was under pressure or shut down.
fn disruption(input: &StatusInput<'_>) -> Option<Condition> {
    let failure = input.history.failure.as_ref().filter(|failure| failure.is_disruption)?;
    let cause = ("TerminationByKubelet", failure.message.clone());
    Some(condition("DisruptionTarget", true, Some(cause)))
}

type ConditionReason = (&'static str, String);

fn condition_from_result(kind: &str, result: Result<(), ConditionReason>) -> Condition {
    condition(kind, result.is_ok(), result.err())
}

fn condition(kind: &str, is_true: bool, cause: Option<ConditionReason>) -> Condition {
    let mut condition = json!({"type": kind, "status": ConditionStatus::from(is_true)}).into();
    if let Some((reason, message)) = cause {
        condition::REASON.set(&mut condition, reason);
        condition::MESSAGE.set_or_omit(&mut condition, message);
    }
    condition
}

fn names(statuses: &[&ContainerSummary]) -> String {
    statuses.iter().map(|status| status.name()).collect::<Vec<_>>().join(" ")
}

fn initialized(init: &[ContainerSummary], phase: PodPhase) -> Condition {
    if phase == PodPhase::Succeeded {
        return condition("Initialized", true, Some(("PodCompleted", String::new())));
    }
    let incomplete: Vec<&ContainerSummary> = init.iter().filter(|status| !status.is_init_done).collect();
    if incomplete.is_empty() {
        return condition("Initialized", true, None);
    }
    let message = format!("containers with incomplete status: [{}]", names(&incomplete));
    condition("Initialized", false, Some(("ContainersNotInitialized", message)))
}

/// Sidecars count, plain init containers do not.
fn containers_ready(
    init: &[ContainerSummary],
    containers: &[ContainerSummary],
    phase: PodPhase,
) -> Result<(), ConditionReason> {
    match phase {
        PodPhase::Succeeded => return Err(("PodCompleted", String::new())),
        PodPhase::Failed => return Err(("PodFailed", String::new())),
        _ => {}
    }
    let sidecars = init.iter().filter(|status| status.is_sidecar);
    let unready: Vec<&ContainerSummary> =
        sidecars.chain(containers).filter(|status| !status.is_ready()).collect();
    if unready.is_empty() && !containers.is_empty() {
        return Ok(());
    }
    Err(("ContainersNotReady", format!("containers with unready status: [{}]", names(&unready))))
}

/// Checks the conditions that the pod's readiness gates name.
fn check_readiness_gates(input: &StatusInput<'_>) -> Result<(), ConditionReason> {
    for gate in pod::spec::READINESS_GATES.get(input.pod) {
        let kind = pod_readiness_gate::CONDITION_TYPE.get(gate);
        let cause = match condition::find(input.pod, kind) {
            Some(found) if condition::STATUS.is(found, ConditionStatus::True) => continue,
            Some(found) => {
                let status = condition::STATUS.text(found);
                format!("the status of pod readiness gate {kind:?} is not \"True\", but {status}")
            }
            None => format!("corresponding condition of pod readiness gate {kind:?} does not exist."),
        };
        return Err(("ReadinessGatesNotReady", cause));
    }
    Ok(())
}
