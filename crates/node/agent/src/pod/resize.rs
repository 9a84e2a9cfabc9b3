//! Resizes a pod in place. A pod has three sizes, which are equal except during a resize:
//!
//! ```text
//!   desired (the spec) ── the node has room ──► allocated ── cgroups are written ──► actual
//!                 PodResizePending                        PodResizeInProgress
//! ```
//!
//! The rest of the worker sees the pod with its allocated size, so a container that starts never takes more
//! than the node has granted. The status records the sizes, and the next agent continues from it.

pub(crate) mod allocator;
mod deferred;
pub(crate) mod plan;
pub(crate) mod pod_size;
pub(crate) mod totals;

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::{Container, ResourceRequirements, container, container_status, pod};
use xebec_runtime::{Resources, Sandbox};

use self::allocator::ResizeRefusal;
use self::pod_size::PodSize;
use self::totals::PodTotals;
use super::api_status::reported_running;
use super::model::BoundPod;
use super::runtime_spec::resources::effective_resources;
use crate::container_run::active_run;

/// What a worker knows about the size of its pod.
#[derive(Default)]
pub(crate) struct PodSizing {
    /// The size that the node has granted; `None` until the worker has seen the pod.
    pub(crate) allocated: Option<PodSize>,
    /// Why the desired size is not granted.
    pub(crate) refusal: Option<ResizeRefusal>,
    /// A granted size that is not in effect yet.
    pub(crate) progress: Option<ResizeProgress>,
    /// The size of the pod's cgroup; `None` before it has one.
    pub(crate) actual: Option<PodTotals>,
    /// `actual` comes from the status, which may be older than the cgroup.
    is_unverified: bool,
    /// The size of the latest run, by container.
    runs: BTreeMap<String, RunSize>,
}

/// A resize between its allocation and its end.
pub(crate) struct ResizeProgress {
    /// The generation of the pod that asked for it.
    pub(crate) generation: i64,
    /// Why the last attempt failed.
    pub(crate) error: Option<String>,
}

/// The actual size of one run.
struct RunSize {
    id: String,
    requirements: ResourceRequirements,
    /// What its cgroup has; `None` if that is not known.
    cgroup: Option<Resources>,
}

impl RunSize {
    fn from_spec(id: &str, pod: &Object, container: &Container) -> Self {
        let requirements = container::RESOURCES.find(container).cloned().unwrap_or_default();
        Self { id: id.to_owned(), requirements, cgroup: Some(effective_resources(pod, container)) }
    }
}

impl PodSizing {
    /// Records the size that the pod's cgroup was given.
    pub(crate) fn record_pod(&mut self, totals: PodTotals) {
        self.actual = Some(totals);
        self.is_unverified = false;
    }

    /// Records that a run was given the size of its container.
    pub(crate) fn record_run(&mut self, id: &str, pod: &Object, container: &Container) {
        self.runs.insert(container::NAME.get(container).to_owned(), RunSize::from_spec(id, pod, container));
    }

    /// Takes the sizes of what an earlier agent has started from the status. That agent may have ended
    /// between a resize and its report, so the cgroups of a pod whose spec ever changed are written again.
    pub(crate) fn adopt(&mut self, bound: &BoundPod, sandbox: &Sandbox) {
        let has_changed = bound.object.generation() > 1;
        if self.actual.is_none() {
            let reported = if has_changed { PodTotals::from_status(&bound.object) } else { None };
            self.actual = Some(reported.unwrap_or_else(|| PodTotals::from_spec(&bound.object)));
            self.is_unverified = has_changed;
        }
        for container in pod::regular_containers(&bound.object) {
            let name = container::NAME.get(container);
            let run = active_run(Some(sandbox), name);
            let Some(run) = run.filter(|run| self.run_size(name, &run.id).is_none()) else { continue };
            let mut size = RunSize::from_spec(&run.id, &bound.object, container);
            if has_changed {
                let reported = reported_running(&bound.object, &sandbox.pod_uid, &run.id);
                let reported = reported.and_then(|status| container_status::RESOURCES.find(status));
                size.requirements = reported.cloned().unwrap_or(size.requirements);
                size.cgroup = None;
            }
            self.runs.insert(name.to_owned(), size);
        }
    }

    /// The requests and limits that are in effect for a run.
    pub(crate) fn actual_requirements(&self, container: &str, run: &str) -> Option<&ResourceRequirements> {
        self.run_size(container, run).map(|size| &size.requirements)
    }

    /// Whether a resize waits for something that sends no event: room on the node, or less use of memory.
    pub(crate) fn must_retry(&self) -> bool {
        self.refusal.as_ref().is_some_and(ResizeRefusal::is_temporary)
            || self.progress.as_ref().is_some_and(|progress| progress.error.is_some())
    }

    fn run_size(&self, container: &str, run: &str) -> Option<&RunSize> {
        self.runs.get(container).filter(|size| size.id == run)
    }
}
