//! Plans the steps from a pod's actual size to its allocated size. Pure. The pod's cgroup has room for its
//! containers at all times: it grows before them, and shrinks after them.

use xebec_apimachinery::object::Object;
use xebec_model::{
    Container, ResourceRequirements, container, container_resize_policy, pod, resource_requirements,
};
use xebec_runtime::{Resources, Sandbox};

use super::totals::PodTotals;
use super::{PodSizing, RunSize};
use crate::container_run::active_run;
use crate::pod::model::BoundPod;

/// One action of a resize.
#[derive(Debug)]
pub(crate) enum ResizeStep<'a> {
    /// Give the pod's cgroup room for both its old size and its new one.
    WidenPod(PodTotals),
    /// Change the cgroup of a run.
    Update { container: &'a Container, run: &'a str, cgroup: Resources },
    /// Replace a run by one of the new size.
    Restart { container: &'a Container, run: &'a str },
    /// Give the pod's cgroup its new size. Needs all earlier steps to have succeeded.
    NarrowPod(PodTotals),
}

/// The steps in order; none if the allocated size is in effect. `bound` has the allocated size.
pub(crate) fn plan_resize<'a>(
    bound: &'a BoundPod,
    sandbox: &'a Sandbox,
    sizing: &PodSizing,
) -> Vec<ResizeStep<'a>> {
    let wanted = PodTotals::from_spec(&bound.object);
    let actual = sizing.actual.unwrap_or(wanted);
    let widened = actual.covering(wanted);
    let mut steps = Vec::new();
    if widened != actual || sizing.is_unverified {
        steps.push(ResizeStep::WidenPod(widened));
    }
    steps.extend(
        pod::regular_containers(&bound.object)
            .filter_map(|container| plan_run(&bound.object, container, sandbox, sizing)),
    );
    let awaits_restart = steps.iter().any(|step| matches!(step, ResizeStep::Restart { .. }));
    if widened != wanted && !awaits_restart {
        steps.push(ResizeStep::NarrowPod(wanted));
    }
    steps
}

/// A container that is not running gets its size when it starts.
fn plan_run<'a>(
    pod: &Object,
    container: &'a Container,
    sandbox: &'a Sandbox,
    sizing: &PodSizing,
) -> Option<ResizeStep<'a>> {
    let name = container::NAME.get(container);
    let run = active_run(Some(sandbox), name)?.id.as_str();
    let actual = sizing.run_size(name, run)?;
    let wanted = RunSize::from_spec(run, pod, container);
    if (&actual.requirements, &actual.cgroup) == (&wanted.requirements, &wanted.cgroup) {
        return None;
    }
    let must_restart = container::RESIZE_POLICY.get(container).any(|policy| {
        container_resize_policy::RESTART_POLICY.get(policy) == "RestartContainer"
            && changes_resource(actual, &wanted, container_resize_policy::RESOURCE_NAME.get(policy))
    });
    Some(if must_restart {
        ResizeStep::Restart { container, run }
    } else {
        ResizeStep::Update { container, run, cgroup: wanted.cgroup? }
    })
}

/// Whether the container's own amounts of a resource change, or the limit that it has from its pod.
fn changes_resource(actual: &RunSize, wanted: &RunSize, resource: &str) -> bool {
    let limit = |size: &RunSize| {
        let cgroup = size.cgroup.as_ref()?;
        Some(if resource == "cpu" { cgroup.cpu_limit_millis } else { cgroup.memory_limit_bytes })
    };
    amounts(&actual.requirements, resource) != amounts(&wanted.requirements, resource)
        || limit(actual).is_some_and(|actual| Some(actual) != limit(wanted))
}

/// The request and the limit of one resource. The API stores each amount in one spelling.
fn amounts<'a>(requirements: &'a ResourceRequirements, resource: &str) -> [&'a str; 2] {
    [resource_requirements::REQUESTS, resource_requirements::LIMITS]
        .map(|amounts| amounts.get(requirements).text(resource))
}
