//! Updates a worker's view of its pod before each plan: probes, exits, deadlines, node pressure, and messages
//! from probes and volumes.

use jiff::Timestamp;
use xebec_api::excerpt::shorten;
use xebec_model::{ContainerStatus, RestartPolicy, container, container_status, pod};
use xebec_runtime::{ContainerState, Sandbox};

use super::PodWorker;
use crate::pod::admission::node_pressure::pressure_rejection;
use crate::pod::api_status::{is_final_status_stored, reported_running};
use crate::pod::container_run::{is_outdated, is_running, newest_run, parse_run_id};
use crate::pod::machine::effect::Effect;
use crate::pod::machine::history::{FailedStart, PendingStop, PodFailure};
use crate::pod::machine::restart_policy::effective_restart_policy;
use crate::pod::model::{BoundPod, WorkerMessage};
use crate::pod::priority::{drain_stage, is_critical};
use crate::pod::resize::allocator::is_placed;
use crate::pod::static_pods::is_static_uid;
use crate::pod::status::MAX_MESSAGE_BYTES;
use crate::pod::{machine, probe, termination_message};

impl PodWorker {
    /// Starts probes for new runs and stops those of runs that have ended.
    pub(super) fn sync_probes(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let running: Vec<&ContainerState> = sandbox
            .into_iter()
            .filter(|sandbox| sandbox.alive)
            .flat_map(|s| &s.containers)
            .filter(|state| is_running(state))
            .collect();
        let still_runs = |id: &str| running.iter().any(|state| state.id == id);
        self.history.readiness.retain(|id, _| still_runs(id));
        self.history.pending_stops.retain(|id, _| still_runs(id));
        self.history.started.retain(|id| still_runs(id));
        self.history.post_start_pending.retain(|id| still_runs(id));
        self.history.pre_stops.retain(|id, _| still_runs(id));
        self.tasks.pre_stops.retain(|id, _| still_runs(id));
        self.tasks.probes.retain_runs(still_runs);
        let Some(pod) = bound.map(|bound| &*bound.object) else { return };
        let ip = self.address(bound, sandbox);
        for state in running.into_iter().filter(|state| !self.history.post_start_pending.contains(&state.id))
        {
            let Some((name, _)) = parse_run_id(&state.id) else { continue };
            // A plain init container has no probes and is never ready.
            let container =
                pod::long_running_containers(pod).find(|container| container::NAME.get(container) == name);
            let Some(container) = container.filter(|_| !self.history.readiness.contains_key(&state.id))
            else {
                continue;
            };
            let has_readiness_probe = container::READINESS_PROBE.is_set(container);
            let has_startup_probe = container::STARTUP_PROBE.is_set(container);
            let reported = reported_running(pod, &self.uid, &state.id).unwrap_or(ContainerStatus::unset());
            let started = container_status::STARTED.get(reported);
            let ready = started && (!has_readiness_probe || container_status::READY.get(reported));
            let unprobed = !has_readiness_probe && !has_startup_probe;
            self.history.readiness.insert(state.id.clone(), unprobed || ready);
            if !has_startup_probe || started {
                self.history.started.insert(state.id.clone());
            }
            let age = self.node.clock.now().duration_since(state.started_at);
            let initial =
                probe::InitialProbeState { started, ready, age: age.try_into().unwrap_or_default() };
            let target = probe::ProbeTarget {
                runtime: self.node.runtime.clone(),
                pod_uid: self.uid.clone(),
                run: state.id.clone(),
                ip,
            };
            self.tasks.probes.start(target, container, initial, self.tasks.messages.clone());
        }
    }

    /// Completes starts that the runtime finished after its timeout.
    pub(super) async fn finish_late_starts(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let Some(bound) = bound else { return };
        let has_run = |container: &str, failed: &FailedStart| {
            newest_run(sandbox, container).is_some_and(|(attempt, _)| attempt == failed.attempt)
        };
        let starts =
            self.history.failed_starts.iter().filter(|(container, failed)| has_run(container, failed));
        let late: Vec<(String, u32)> =
            starts.map(|(container, failed)| (container.clone(), failed.attempt)).collect();
        for (container, attempt) in late {
            self.finish_start(bound, &container, attempt).await;
        }
    }

    /// Records attempts and termination messages, and drops those of runs that the runtime no longer knows.
    pub(super) fn record_exits(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let runs: Vec<&ContainerState> =
            sandbox.into_iter().flat_map(|sandbox| &sandbox.containers).collect();
        let is_known = |id: &str| runs.iter().any(|state| state.id == id);
        self.history.termination_messages.retain(|id, _| is_known(id));
        self.history.replaced.retain(|id| is_known(id));
        self.history.restarting.retain(|id| is_known(id));
        self.history.interrupted.retain(|id| is_known(id));
        for (container, attempt) in runs.iter().filter_map(|state| parse_run_id(&state.id)) {
            let newest = self.history.newest_attempts.entry(container.to_owned()).or_default();
            *newest = attempt.max(*newest);
        }
        self.history.count_exits(sandbox);
        let Some(bound) = bound else { return };
        for state in runs.into_iter().filter(|state| !is_running(state)) {
            if !self.history.termination_messages.contains_key(&state.id) {
                let message = termination_message::read_message(&self.node.data_dir, bound, state);
                self.history.termination_messages.insert(state.id.clone(), message);
            }
        }
    }

    /// Applies the drain of the node, or its end, to this pod.
    pub(super) fn follow_drain(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let Some(bound) = bound else { return };
        // The last exit of a canceled drain ends the pod's stop, so it is judged first.
        self.history.fail_if_interrupted(&bound.object, sandbox);
        let order = *self.node.drain_orders.borrow_and_update();
        // Without the lists, the drain signals the pod itself.
        let order = order.filter(|_| !self.lacks_lists());
        self.history.record_drain(order, drain_stage(&bound.object), sandbox);
    }

    /// Holds back a pod that needs the node's lease and has no permit, or that a drain stops without its worker.
    pub(super) fn follow_permit(&mut self, bound: Option<&BoundPod>) {
        let is_drained = self.lacks_lists() && self.node.drain_orders.borrow().is_some();
        let permit = self.node.permits.borrow_and_update();
        self.history.is_on_hold = is_drained
            || bound.is_some_and(|bound| !permit.allows(&bound.object) && !is_static_uid(&self.uid));
    }

    /// Begins a restart of all containers if an exit has matched such a rule.
    pub(super) fn apply_restart_rules(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let (Some(bound), Some(sandbox)) = (bound, sandbox.filter(|sandbox| sandbox.alive)) else { return };
        if let Some(container) = self.history.record_restart_of_all(&bound.object, sandbox) {
            let message =
                format!("Container {container} matched a restart rule, all containers will be restarted");
            self.node.events.normal(&bound.object, container, "Killing", message);
        }
    }

    /// Restarts containers whose image has changed.
    pub(super) fn replace_outdated_runs(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let (Some(bound), Some(sandbox)) = (bound, sandbox.filter(|sandbox| sandbox.alive)) else { return };
        let has_ended = self.history.failure.is_some() || pod::is_terminal(&bound.object);
        if has_ended || bound.object.is_terminating() {
            return;
        }
        for container in pod::long_running_containers(&bound.object) {
            let run = newest_run(Some(sandbox), container::NAME.get(container));
            let Some((_, state)) = run.filter(|(_, state)| is_outdated(container, state)) else {
                continue;
            };
            self.replace(bound, container::NAME.get(container), &state.id, "definition changed");
        }
    }

    /// Restarts the containers of a `hostNetwork` pod after the node's address has changed: they may have
    /// been configured with the old one, as the proxy is with the masters' addresses. Checked once, when the
    /// agent starts.
    pub(super) fn replace_runs_with_old_address(
        &mut self,
        bound: Option<&BoundPod>,
        sandbox: Option<&Sandbox>,
    ) {
        if std::mem::replace(&mut self.address_checked, true) {
            return;
        }
        let (Some(bound), Some(sandbox)) = (bound, sandbox.filter(|sandbox| sandbox.alive)) else { return };
        let pod = &*bound.object;
        let reported = pod::status::POD_IP.get(pod);
        let has_moved = !reported.is_empty() && reported != self.node.node_address.to_string();
        if !pod::is_host_network(pod) || !has_moved || !pod::is_active(pod) {
            return;
        }
        for container in pod::long_running_containers(pod) {
            let name = container::NAME.get(container);
            let policy = effective_restart_policy(container, pod::restart_policy(pod), false);
            let run = newest_run(Some(sandbox), name).filter(|(_, state)| is_running(state));
            if let Some((_, state)) = run.filter(|_| policy == RestartPolicy::Always) {
                self.replace(bound, name, &state.id, "uses the node's previous address");
            }
        }
    }

    /// Stops a run and lets the next one start at once.
    pub(super) fn replace(&mut self, bound: &BoundPod, container: &str, run: &str, cause: &str) {
        if !self.history.replaced.insert(run.to_owned()) {
            return;
        }
        let message = format!("Container {container} {cause}, will be restarted");
        self.node.events.normal(&bound.object, container, "Killing", message);
        let pending_stop = PendingStop { grace_seconds: None, requested_at: None };
        self.history.pending_stops.entry(run.to_owned()).or_insert(pending_stop);
    }

    /// Rejects a new pod while the node is under pressure, and notes whether it needs room. Checked once: a pod
    /// that was admitted, also by an earlier agent, stays until it is evicted.
    pub(super) fn begin_admission(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        if std::mem::replace(&mut self.admission_checked, true) {
            return;
        }
        let Some(bound) = bound.filter(|bound| !bound.object.is_terminating()) else { return };
        let was_admitted = pod::status::START_TIME.is_set(&bound.object);
        if was_admitted || sandbox.is_some() || pod::is_terminal(&bound.object) {
            return;
        }
        self.awaits_room = !is_placed(&bound.object) && !is_critical(&bound.object);
        let pressure = *self.node.pressure.borrow();
        // The bound copy of a pod that is too large has no spec.
        let Some(cause) = pressure_rejection(self.stored.as_ref().unwrap_or(&bound.object), pressure) else {
            return;
        };
        self.reject(bound, "Evicted", cause);
    }

    /// Rejects the pod: it fails, and none of its containers run.
    pub(super) fn reject(&mut self, bound: &BoundPod, reason: &'static str, cause: String) {
        let message = shorten(format!("Pod was rejected: {cause}"), MAX_MESSAGE_BYTES);
        self.node.events.warning(&bound.object, "", reason, cause);
        self.history.failure =
            Some(PodFailure { reason, message, grace_seconds: None, is_disruption: false });
    }

    /// Fails a pod that exceeds its `activeDeadlineSeconds`.
    pub(super) fn enforce_deadline(&mut self, bound: Option<&BoundPod>, now: Timestamp) {
        let Some(bound) = bound.filter(|_| self.history.failure.is_none()) else { return };
        let deadline = machine::active_deadline(&bound.object);
        if pod::is_terminal(&bound.object) || deadline.is_none_or(|end| now < end) {
            return;
        }
        let message = "Pod was active on the node longer than the specified deadline".to_owned();
        self.node.events.normal(&bound.object, "", "DeadlineExceeded", message.clone());
        self.history.failure = Some(PodFailure {
            reason: "DeadlineExceeded",
            message,
            grace_seconds: None,
            is_disruption: false,
        });
    }

    /// Removes the volumes of a finished pod once its sandbox is stopped and nothing has them mounted.
    pub(super) fn remove_finished_volumes(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let stopped = sandbox.is_some_and(|sandbox| sandbox.stopped);
        let is_stored = |bound: &BoundPod| is_final_status_stored(&bound.object);
        if stopped && !self.volumes_removed && bound.is_some_and(is_stored) {
            self.node.volumes.remove_volumes(&self.uid);
            self.volumes_removed = true;
        }
    }

    pub(super) fn handle_message(&mut self, bound: Option<&BoundPod>, worker_message: &WorkerMessage) {
        let pod = bound.map(|bound| &*bound.object);
        let event = self.history.record_message(pod, worker_message, self.node.clock.now());
        self.apply(bound, event);
    }

    /// Carries out effects in order. A pod that the API no longer has gets no events.
    pub(super) fn apply<'a>(
        &mut self,
        bound: Option<&BoundPod>,
        effects: impl IntoIterator<Item = Effect<'a>>,
    ) {
        let Some(bound) = bound else { return };
        let (pod, events) = (&bound.object, &self.node.events);
        for effect in effects {
            match effect {
                Effect::Normal { container, reason, message } => {
                    events.normal(pod, container, reason, message)
                }
                Effect::Warning { container, reason, message } => {
                    events.warning(pod, container, reason, message)
                }
            }
        }
    }
}
