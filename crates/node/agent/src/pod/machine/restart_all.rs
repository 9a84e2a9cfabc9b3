//! The restart rule `RestartAllContainers`: all containers are killed, and the pod starts again with its
//! first init container. It keeps its sandbox, and so its address and its volumes.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{Container, container, container_restart_rule, container_status, pod};
use xebec_runtime::{ContainerState, Sandbox};

use super::backoff::time_after;
use super::history::PodHistory;
use super::plan::{KILL_RETRY_INTERVAL, PodPlan, PodStep};
use super::restart_policy::matching_action;
use crate::container_run::{exit_code, is_running, newest_run};
use crate::pod::api_status::container_id;

const RESTART_ALL_ACTION: &str = "RestartAllContainers";
/// The reason why a container waits for its next run.
pub(crate) const RESTARTING_REASON: &str = "RestartingAllContainers";

/// Whether an exit of some container can restart them all.
pub(crate) fn has_restart_all_rule(pod: &Object) -> bool {
    let mut rules =
        pod::regular_containers(pod).flat_map(|container| container::RESTART_POLICY_RULES.get(container));
    rules.any(|rule| container_restart_rule::ACTION.get(rule) == RESTART_ALL_ACTION)
}

impl PodHistory {
    /// Marks the latest run of every container if an exit has matched the rule. Returns the container that
    /// exited.
    pub(super) fn record_restart_of_all<'a>(
        &mut self,
        pod: &'a Object,
        sandbox: &Sandbox,
    ) -> Option<&'a str> {
        if !has_restart_all_rule(pod) {
            return None;
        }
        let with_run = |container: &'a Container| {
            Some((container, newest_run(Some(sandbox), container::NAME.get(container))?.1))
        };
        let runs: Vec<(&Container, &ContainerState)> =
            pod::regular_containers(pod).filter_map(with_run).collect();
        // An earlier agent may have begun the restart.
        let begun = runs.iter().filter(|(_, run)| is_reported_restarting(pod, sandbox, run));
        self.restarting.extend(begun.map(|(_, run)| run.id.clone()));
        let (trigger, _) = runs.iter().find(|(container, run)| self.restarts_all(container, run))?;
        self.restarting.extend(runs.iter().map(|(_, run)| run.id.clone()));
        self.failed_starts.clear();
        Some(container::NAME.get(trigger))
    }

    /// A run that the node ended for its own reasons restarts nothing.
    fn restarts_all(&self, container: &Container, run: &ContainerState) -> bool {
        let ended_by_node = [&self.restarting, &self.replaced, &self.interrupted, &self.sigterm_requested];
        let action = exit_code(run).and_then(|code| matching_action(container, code));
        action == Some(RESTART_ALL_ACTION) && !ended_by_node.iter().any(|runs| runs.contains(&run.id))
    }

    /// The runs that must end before anything starts again.
    pub(crate) fn runs_to_kill<'a>(&self, sandbox: &'a Sandbox) -> impl Iterator<Item = &'a ContainerState> {
        sandbox.containers.iter().filter(|run| is_running(run) && self.restarting.contains(&run.id))
    }
}

fn is_reported_restarting(pod: &Object, sandbox: &Sandbox, run: &ContainerState) -> bool {
    let id = container_id(&sandbox.pod_uid, &run.id);
    let status =
        pod::all_container_statuses(pod).find(|status| container_status::CONTAINER_ID.get(status) == id);
    status.is_some_and(|status| container_status::state::waiting::REASON.get(status) == RESTARTING_REASON)
}

/// Kills what still runs, without hooks and grace as in Kubernetes. `None` if nothing is left to kill.
pub(super) fn plan_kills(sandbox: &Sandbox, history: &PodHistory, now: Timestamp) -> Option<PodPlan> {
    let steps: Vec<PodStep> =
        history.runs_to_kill(sandbox).map(|run| PodStep::Kill { id: run.id.clone() }).collect();
    (!steps.is_empty()).then(|| PodPlan { steps, wake_at: Some(time_after(now, KILL_RETRY_INTERVAL)) })
}
