//! Decides before each plan what the facts mean for a pod: first for its runs, then for the pod as a whole.
//! The worker resizes the pod in between. That takes time, so the second half gets new facts.

use std::net::IpAddr;
use std::sync::Arc;

use jiff::Timestamp;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_model::{ContainerStatus, RestartPolicy, container, container_status, pod};
use xebec_runtime::{ContainerState, Sandbox};

use super::history::{ImagePull, PendingStop, PodFailure, PodHistory};
use super::plan::SideEffect;
use super::restart_policy::effective_restart_policy;
use super::{active_deadline, deletion_grace_seconds};
use crate::container_run::{active_run, all_runs, is_outdated, is_running, newest_run, parse_run_id};
use crate::node::drain_order::DrainOrder;
use crate::node::pressure::NodePressure;
use crate::pod::admission::node_pressure::pressure_rejection;
use crate::pod::api_status::{is_final_status_stored, reported_running};
use crate::pod::model::{InitialProbeState, MAX_MESSAGE_BYTES, find_image_volume};
use crate::pod::priority::{drain_stage, is_critical};

/// What the worker sees of its pod and its node.
pub(crate) struct PodFacts<'a> {
    /// `None` when the API no longer has the pod.
    pub(crate) pod: Option<&'a Object>,
    /// The pod as the API has it. `pod` has the allocated size, and no spec if it is too large.
    pub(crate) stored: Option<Arc<Object>>,
    pub(crate) sandbox: Option<&'a Sandbox>,
    pub(crate) now: Timestamp,
    pub(crate) node_address: IpAddr,
    pub(crate) pressure: NodePressure,
    /// The agent has not listed the pods and Services yet. A drain then signals the pod itself.
    pub(crate) lacks_lists: bool,
    pub(crate) drain_order: Option<DrainOrder>,
    /// The pod needs no [lease](crate::fencing), or the node has one for it.
    pub(crate) has_permit: bool,
    /// The pod is a deleted proxy, whose successor has room on the node and does not run yet.
    pub(crate) expects_successor: bool,
}

impl PodHistory {
    /// Decides which runs are probed, interrupted, restarted or replaced.
    pub(crate) fn review_runs<'a>(&mut self, facts: &PodFacts<'a>) -> Vec<SideEffect<'a>> {
        let sandbox = facts.sandbox;
        let live = sandbox.filter(|sandbox| sandbox.alive);
        let is_first_review = !std::mem::replace(&mut self.address_checked, true);
        // First, so that no rule acts on a run that is gone.
        self.follow_runs(sandbox);
        let mut effects = Vec::new();
        let Some(pod) = facts.pod else { return effects };
        if is_first_review && let Some(live) = live {
            self.replace_runs_with_old_address(pod, live, facts.node_address, &mut effects);
        }
        let runs = sandbox.map_or(&[][..], |sandbox| &sandbox.containers);
        effects.extend(runs.iter().filter_map(|run| self.plan_probes(pod, live?, run, facts.now)));
        let unread = runs.iter().filter(|run| !self.termination_messages.contains_key(&run.id));
        effects.extend(unread.filter(|run| !is_running(run)).map(SideEffect::ReadMessage));
        // The last exit of a canceled drain ends the pod's stop, so it is judged before the drain is dropped.
        self.fail_if_interrupted(pod, sandbox);
        let drain_order = if facts.lacks_lists { None } else { facts.drain_order };
        self.record_drain(drain_order, drain_stage(pod), sandbox);
        effects.extend(self.review_shim(pod, facts));
        self.postpone_proxy_stop(pod, deletion_grace_seconds(pod), facts.expects_successor, facts.now);
        // Restarts come last: a pod that the drain has just failed gets none.
        if !pod::is_active(pod) || self.failure.is_some() || self.shim_stop.is_some() {
            return effects;
        }
        let Some(live) = live else { return effects };
        self.stop_superseded_runs(live);
        if let Some(container) = self.record_restart_of_all(pod, live) {
            let message =
                format!("Container {container} matched a restart rule, all containers will be restarted");
            effects.push(SideEffect::Normal(container, "Killing", message));
        }
        for container in pod::long_running_containers(pod) {
            let name = container::NAME.get(container);
            let outdated = newest_run(Some(live), name).filter(|(_, run)| is_outdated(container, run));
            effects.extend(outdated.and_then(|(_, run)| self.replace(name, &run.id, "definition changed")));
        }
        effects
    }

    /// Decides whether the pod fails or waits, and what it no longer needs.
    pub(crate) fn review_pod(&mut self, facts: &PodFacts<'_>) -> Vec<SideEffect<'static>> {
        let mut effects = Vec::new();
        let is_first_review = !std::mem::replace(&mut self.admission_checked, true);
        if let Some(pod) = facts.pod {
            self.end_wait_for_predecessor(pod);
            // A pod that was admitted, also by an earlier agent, stays until it is evicted.
            let is_new = !pod::status::START_TIME.is_set(pod) && facts.sandbox.is_none();
            if is_first_review && is_new && pod::is_active(pod) {
                self.awaits_room = !is_critical(pod);
                let rejection = pressure_rejection(facts.stored.as_deref().unwrap_or(pod), facts.pressure);
                effects.extend(rejection.map(|cause| self.reject("Evicted", cause)));
            }
            // The deadline is the last cause of failure: a pod keeps its first one.
            effects.extend(self.enforce_deadline(pod, facts.now));
            // Nothing has the volumes mounted once the sandbox is stopped.
            let is_stopped = facts.sandbox.is_some_and(|sandbox| sandbox.stopped);
            if is_stopped && !self.volumes_removed && is_final_status_stored(pod) {
                effects.push(SideEffect::RemoveVolumes);
            }
        }
        // After the failures, since a failed pod needs no image. The back-off of a pull goes with it.
        let active = facts.pod.filter(|pod| pod::is_active(pod) && self.failure.is_none());
        self.pulls.retain(|pull| active.is_some_and(|pod| is_needed(pod, pull)));
        self.is_on_hold = !facts.has_permit || facts.lacks_lists && facts.drain_order.is_some();
        effects
    }

    /// Forgets runs that have ended or that the runtime no longer knows, and counts attempts and exits.
    fn follow_runs(&mut self, sandbox: Option<&Sandbox>) {
        let runs = sandbox.map_or(&[][..], |sandbox| &sandbox.containers);
        let is_alive = sandbox.is_some_and(|sandbox| sandbox.alive);
        let still_runs = |id: &str| is_alive && runs.iter().any(|run| run.id == id && is_running(run));
        self.readiness.retain(|id, _| still_runs(id));
        self.pending_stops.retain(|id, _| still_runs(id));
        self.outdated.retain(|id| still_runs(id));
        self.started.retain(|id| still_runs(id));
        self.post_start_pending.retain(|id| still_runs(id));
        self.pre_stops.retain(|id, _| still_runs(id));
        let is_known = |id: &str| runs.iter().any(|run| run.id == id);
        self.termination_messages.retain(|id, _| is_known(id));
        self.replaced.retain(|id| is_known(id));
        self.restarting.retain(|id| is_known(id));
        self.interrupted.retain(|id| is_known(id));
        for ((container, attempt), _) in all_runs(sandbox) {
            let newest = self.newest_attempts.entry(container.to_owned()).or_default();
            *newest = attempt.max(*newest);
        }
        self.count_exits(sandbox);
    }

    /// A run gets its probes after its `postStart` hook. They continue from the status in the API.
    fn plan_probes<'a>(
        &mut self,
        pod: &'a Object,
        sandbox: &Sandbox,
        run: &'a ContainerState,
        now: Timestamp,
    ) -> Option<SideEffect<'a>> {
        if !is_running(run)
            || self.post_start_pending.contains(&run.id)
            || self.readiness.contains_key(&run.id)
        {
            return None;
        }
        let (name, _) = parse_run_id(&run.id)?;
        // A plain init container has no probes and is never ready.
        let container = pod::long_running_containers(pod).find(|other| container::NAME.get(other) == name)?;
        let has_readiness_probe = container::READINESS_PROBE.is_set(container);
        let has_startup_probe = container::STARTUP_PROBE.is_set(container);
        let reported = reported_running(pod, &sandbox.pod_uid, &run.id).unwrap_or(ContainerStatus::unset());
        let started = container_status::STARTED.get(reported);
        let ready = started && (!has_readiness_probe || container_status::READY.get(reported));
        if !has_startup_probe || started {
            self.started.insert(run.id.clone());
        }
        let age = now.duration_since(run.started_at).try_into().unwrap_or_default();
        let initial = InitialProbeState { started, ready, age };
        let is_ready = ready || !has_readiness_probe && !has_startup_probe;
        Some(SideEffect::StartProbes { run: &run.id, container, initial, is_ready })
    }

    /// Restarts the containers of a `hostNetwork` pod if the node's address has changed since the last agent:
    /// they may have been configured with the old one, as the proxy is with the masters' addresses.
    fn replace_runs_with_old_address<'a>(
        &mut self,
        pod: &'a Object,
        sandbox: &Sandbox,
        node_address: IpAddr,
        effects: &mut Vec<SideEffect<'a>>,
    ) {
        let has_moved = pod::status::POD_IP.non_empty(pod).is_some_and(|ip| ip != node_address.to_string());
        if !pod::is_host_network(pod) || !has_moved || !pod::is_active(pod) {
            return;
        }
        for container in pod::long_running_containers(pod) {
            let name = container::NAME.get(container);
            let policy = effective_restart_policy(container, pod::restart_policy(pod), false);
            if policy == RestartPolicy::Always
                && let Some(run) = active_run(Some(sandbox), name)
            {
                effects.extend(self.replace(name, &run.id, "uses the node's previous address"));
            }
        }
    }

    /// Stops a run and lets the next one start at once. Only the first cause gets an event.
    pub(crate) fn replace<'a>(
        &mut self,
        container: &'a str,
        run: &str,
        cause: &str,
    ) -> Option<SideEffect<'a>> {
        if !self.replaced.insert(run.to_owned()) {
            return None;
        }
        let pending_stop = PendingStop { grace_seconds: None, requested_at: None };
        self.pending_stops.entry(run.to_owned()).or_insert(pending_stop);
        let message = format!("Container {container} {cause}, will be restarted");
        Some(SideEffect::Normal(container, "Killing", message))
    }

    /// Rejects the pod: it fails, and none of its containers run.
    pub(crate) fn reject(&mut self, reason: &'static str, cause: String) -> SideEffect<'static> {
        let message = shorten(format!("Pod was rejected: {cause}"), MAX_MESSAGE_BYTES);
        self.failure = Some(PodFailure { reason, message, grace_seconds: None, is_disruption: false });
        SideEffect::Warning("", reason, cause)
    }

    /// Fails a pod that exceeds its `activeDeadlineSeconds`.
    fn enforce_deadline(&mut self, pod: &Object, now: Timestamp) -> Option<SideEffect<'static>> {
        if self.failure.is_some() || pod::is_terminal(pod) || now < active_deadline(pod)? {
            return None;
        }
        let reason = "DeadlineExceeded";
        let message = "Pod was active on the node longer than the specified deadline".to_owned();
        self.failure =
            Some(PodFailure { reason, message: message.clone(), grace_seconds: None, is_disruption: false });
        Some(SideEffect::Normal("", reason, message))
    }
}

fn is_needed(pod: &Object, pull: &ImagePull) -> bool {
    let container = pod::find_container(pod, &pull.container);
    container.is_some_and(|container| container::IMAGE.get(container) == pull.image)
        || find_image_volume(pod, &pull.image).is_some()
}
