//! Gathers the facts for the machine's [review](crate::pod::machine::review), and carries out its effects.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::pod::is_active;
use xebec_model::proxy_pod::is_proxy_pod;
use xebec_runtime::Sandbox;

use super::PodWorker;
use crate::container_run::has_running_containers;
use crate::pod::machine::plan::SideEffect;
use crate::pod::machine::review::PodFacts;
use crate::pod::machine::succession::is_deleted_proxy;
use crate::pod::model::{BoundPod, WorkerMessage};
use crate::pod::termination_message::read_message;
use crate::static_uid::is_static_uid;

impl PodWorker {
    /// Brings the history and the tasks up to date. Returns the time for the plan.
    pub(super) async fn review(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) -> Timestamp {
        if let Some(bound) = bound {
            // First, so that the probes of such a run wait for its `postStart` hook.
            for (container, attempt) in self.history.late_starts(sandbox) {
                self.finish_start(bound, &container, attempt).await;
            }
            self.node.drain_orders.mark_unchanged();
        }
        let effects = self.history.review_runs(&self.facts(bound, sandbox));
        self.tasks.probes.retain_runs(|run| self.history.readiness.contains_key(run));
        self.tasks.pre_stops.retain(|run, _| self.history.pre_stops.contains_key(run));
        self.apply(bound, sandbox, effects);
        self.resize(bound, sandbox).await;
        self.node.permits.mark_unchanged();
        let facts = self.facts(bound, sandbox);
        let effects = self.history.review_pod(&facts);
        self.tasks.pulls.retain(|container| self.history.is_pulling(container));
        self.apply(bound, sandbox, effects);
        facts.now
    }

    fn facts<'a>(&self, bound: Option<&'a BoundPod>, sandbox: Option<&'a Sandbox>) -> PodFacts<'a> {
        let pod = bound.map(|bound| &*bound.object);
        PodFacts {
            pod,
            stored: self.stored.clone(),
            sandbox,
            now: self.node.clock.now(),
            node_address: self.node.node_addresses.primary,
            pressure: *self.node.pressure.borrow(),
            lacks_lists: self.lacks_lists(),
            drain_order: *self.node.drain_orders.borrow(),
            expects_successor: pod.is_some_and(|pod| self.expects_successor(pod)),
            has_permit: pod
                .is_none_or(|pod| self.node.permits.borrow().allows(pod) || is_static_uid(&self.uid)),
        }
    }

    fn expects_successor(&self, pod: &Object) -> bool {
        if !is_deleted_proxy(pod) {
            return false;
        }
        match self.node.pods.list().iter().find(|other| is_proxy_pod(other) && is_active(other)) {
            Some(successor) => {
                !self.node.runtime.sandbox(successor.uid()).as_ref().is_some_and(has_running_containers)
            }
            // On a full node, the successor waits for the room of the deleted proxy.
            None => self.node.allocator.has_room_for_copy(pod),
        }
    }

    pub(super) fn handle_message(&mut self, bound: Option<&BoundPod>, worker_message: &WorkerMessage) {
        let pod = bound.map(|bound| &*bound.object);
        let event = self.history.record_message(pod, worker_message, self.node.clock.now());
        self.apply(bound, None, event);
    }

    /// Carries out effects in order. Only probes need the sandbox. A pod that is gone gets no events.
    pub(super) fn apply<'a>(
        &mut self,
        bound: Option<&BoundPod>,
        sandbox: Option<&Sandbox>,
        effects: impl IntoIterator<Item = SideEffect<'a>>,
    ) {
        let Some(bound) = bound else { return };
        let pod = &bound.object;
        let node = &self.node;
        let events = &self.node.events;
        for effect in effects {
            match effect {
                SideEffect::Normal(container, reason, message) => {
                    events.normal(pod, container, reason, message)
                }
                SideEffect::Warning(container, reason, message) => {
                    events.warning(pod, container, reason, message)
                }
                SideEffect::StartProbes { run, container, initial, is_ready } => {
                    self.history.readiness.insert(run.to_owned(), is_ready);
                    let target = self.probe_target(bound, sandbox, run);
                    self.tasks.probes.start(target, container, initial, self.tasks.messages.clone());
                }
                SideEffect::ReadMessage(run) => {
                    let message = read_message(&node.data_dir, bound, run);
                    self.history.termination_messages.insert(run.id.clone(), message);
                }
                SideEffect::RemoveVolumes => {
                    node.volumes.remove_volumes(&self.uid);
                    self.history.volumes_removed = true;
                }
            }
        }
    }
}
