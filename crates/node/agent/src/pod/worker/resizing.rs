//! Carries out a [resize](crate::pod::resize): asks the node for the desired size, and applies the granted one.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};
use xebec_runtime::{RuntimeError, Sandbox};

use super::PodWorker;
use crate::pod::model::BoundPod;
use crate::pod::resize::ResizeProgress;
use crate::pod::resize::allocator::ResizeRefusal;
use crate::pod::resize::plan::{ResizeStep, plan_resize};
use crate::pod::resize::pod_size::PodSize;
use crate::pod::resize::totals::PodTotals;
use crate::pod::runtime_spec::resources::pod_resources;

/// The pause before a resize that was deferred or has failed is tried again.
pub(super) const RESIZE_RETRY_INTERVAL: Duration = Duration::from_secs(2);

impl PodWorker {
    /// Returns the pod with the size that the node grants it.
    pub(super) fn allocate(&mut self, pod: &Arc<Object>) -> Arc<Object> {
        let desired = PodSize::from_spec(pod);
        let allocated = self.sizing.allocated.get_or_insert_with(|| PodSize::from_status(pod));
        let previous_refusal = self.sizing.refusal.take();
        if *allocated == desired {
            return pod.clone();
        }
        let unchanged = Arc::new(allocated.apply_to(pod));
        if !pod::is_active(pod) {
            return unchanged;
        }
        if let Err(refusal) = self.request_size(&unchanged, pod) {
            self.record_refusal(pod, refusal, previous_refusal.as_ref());
            return unchanged;
        }
        self.sizing.allocated = Some(desired);
        self.sizing.progress = Some(ResizeProgress { generation: pod.generation(), error: None });
        self.node.events.normal(pod, "", "ResizeStarted", "Pod resize started".to_owned());
        pod.clone()
    }

    fn request_size(&self, allocated: &Object, desired: &Object) -> Result<(), ResizeRefusal> {
        if self.node.container_specs.node_policy.changes_exclusive_cpus(allocated, desired) {
            self.node.allocator.withdraw(desired);
            let message = "The number of a container's exclusive CPUs cannot change: replace the pod";
            return Err(ResizeRefusal::Infeasible(message.to_owned()));
        }
        if self.lacks_lists() {
            return Err(ResizeRefusal::Deferred("The node does not know its other pods yet".to_owned()));
        }
        self.node.allocator.allocate(allocated, desired)
    }

    fn record_refusal(&mut self, pod: &Object, refusal: ResizeRefusal, previous: Option<&ResizeRefusal>) {
        let (reason, message) = refusal.describe();
        if previous.is_none_or(|previous| previous.describe().0 != reason) {
            let event = match refusal {
                ResizeRefusal::Deferred(_) => "ResizeDeferred",
                ResizeRefusal::Infeasible(_) => "ResizeInfeasible",
            };
            self.node.events.warning(pod, "", event, message.to_owned());
        }
        self.sizing.refusal = Some(refusal);
    }

    /// Brings the cgroups of the pod and its running containers to the allocated size.
    pub(super) async fn resize(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let Some(bound) = bound else { return };
        let has_ended = !pod::is_active(&bound.object) || self.history.failure.is_some();
        let Some(sandbox) = sandbox.filter(|sandbox| sandbox.alive && !has_ended) else {
            // A new sandbox is created with the allocated size.
            self.sizing.progress = None;
            return;
        };
        self.sizing.adopt(bound, sandbox);
        let mut error = None;
        let mut awaits_restart = false;
        // One container that cannot shrink does not hold up the others.
        for step in plan_resize(bound, sandbox, &self.sizing) {
            awaits_restart |= matches!(step, ResizeStep::Restart { .. });
            if error.is_none() || !matches!(step, ResizeStep::NarrowPod(_)) {
                error = error.or(self.execute_resize(bound, step).await.err());
            }
        }
        if error.is_some() || awaits_restart {
            self.record_progress(bound, error.map(|error| error.to_string()));
        } else if self.sizing.progress.take().is_some() {
            self.node.events.normal(&bound.object, "", "ResizeCompleted", "Pod resize completed".to_owned());
        }
    }

    async fn execute_resize(&mut self, bound: &BoundPod, step: ResizeStep<'_>) -> Result<(), RuntimeError> {
        match step {
            ResizeStep::WidenPod(totals) | ResizeStep::NarrowPod(totals) => {
                self.resize_pod(bound, totals).await?
            }
            ResizeStep::Update { container, run, cgroup } => {
                self.node.runtime.update_resources(&self.uid, Some(run), cgroup).await?;
                self.sizing.record_run(run, &bound.object, container);
            }
            ResizeStep::Restart { container, run } => {
                let event = self.history.replace(container::NAME.get(container), run, "was resized");
                self.apply(Some(bound), None, event);
            }
        }
        Ok(())
    }

    async fn resize_pod(&mut self, bound: &BoundPod, totals: PodTotals) -> Result<(), RuntimeError> {
        let cgroup = totals.widen(pod_resources(&bound.object, self.node.sandbox_specs.pids_limit));
        self.node.runtime.update_resources(&self.uid, None, cgroup).await?;
        self.sizing.record_pod(totals);
        Ok(())
    }

    /// Only the first of several errors in a row gets an event.
    fn record_progress(&mut self, bound: &BoundPod, error: Option<String>) {
        let generation = bound.object.generation();
        let progress = self.sizing.progress.get_or_insert(ResizeProgress { generation, error: None });
        if let (None, Some(error)) = (&progress.error, &error) {
            self.node.events.warning(&bound.object, "", "ResizeError", error.clone());
        }
        progress.error = error;
    }
}
