//! The order in which the containers of a pod stop. Main and init containers get SIGTERM first, all at once.
//! Sidecars follow one by one, the last one first, because they serve the others. One grace period covers
//! them all; runs that are left after it are killed.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};
use xebec_runtime::{ContainerState, Sandbox};

use super::backoff::time_after;
use super::history::PodHistory;
use super::plan::{KILL_RETRY_INTERVAL, PodPlan, PodStep};
use crate::container_run::{is_running, parse_run_id};

/// Stops every running container: SIGTERM first, SIGKILL after the grace period.
pub(super) fn stop_containers(
    pod: Option<&Object>,
    grace_seconds: i64,
    sandbox: &Sandbox,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    let running: Vec<&ContainerState> = sandbox.containers.iter().filter(|state| is_running(state)).collect();
    let grace = Duration::from_secs(grace_seconds.min(history.max_grace_seconds(now)).max(0).unsigned_abs());
    let end = time_after(history.terminating_since.unwrap_or(now), grace);
    if now >= end {
        let mut plan = PodPlan::default();
        for state in &running {
            let id = state.id.clone();
            let is_stopping = history.sigterm_requested.contains(&id) || history.pre_stops.contains_key(&id);
            match pod {
                // A forced deletion does not wait.
                None => plan.steps.push(PodStep::Kill { id }),
                // A sidecar that has not had its SIGTERM yet.
                Some(_) if !is_stopping && !grace.is_zero() => plan.steps.push(PodStep::SkipPreStop { id }),
                Some(_) => plan.push_kill(&id, history, now),
            }
        }
        plan.wake_by(time_after(now, KILL_RETRY_INTERVAL));
        return plan;
    }
    let next = next_to_stop(pod, &running);
    let not_yet_stopping = next.into_iter().filter(|state| !history.sigterm_requested.contains(&state.id));
    PodPlan {
        steps: not_yet_stopping.map(|state| PodStep::Terminate { id: state.id.clone() }).collect(),
        wake_at: Some(end),
    }
}

/// The runs to stop next: all main and init containers, or else the last sidecar.
fn next_to_stop<'a>(pod: Option<&Object>, running: &[&'a ContainerState]) -> Vec<&'a ContainerState> {
    let index = |state: &ContainerState| sidecar_index(pod?, parse_run_id(&state.id)?.0);
    let others: Vec<&ContainerState> =
        running.iter().filter(|state| index(state).is_none()).copied().collect();
    if !others.is_empty() {
        return others;
    }
    running.iter().max_by_key(|state| index(state)).copied().into_iter().collect()
}

/// The index of a sidecar among the init containers; `None` for any other container.
fn sidecar_index(pod: &Object, name: &str) -> Option<usize> {
    pod::spec::INIT_CONTAINERS
        .get(pod)
        .position(|container| container::NAME.get(container) == name && container::is_sidecar(container))
}
