//! Finds a running container that has lost processes for lack of memory.
//!
//! With cgroup v1 the kernel kills only the largest process. If that is a worker, its container never restarts.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;

use super::container_usage;
use crate::causes::restart::describe_memory_kill;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container;
use crate::explanation::Explanation;
use crate::wording::count;

pub(super) fn explain(facts: &ClusterFacts, pods: &[&Object]) -> Option<Explanation> {
    let traffic = facts.traffic.as_ref()?;
    container_usage(traffic, pods).find_map(|(pod, series)| {
        let last_kill = series.points.iter().rfind(|point| point.amount.memory_kills > 0)?;
        let key = &series.key;
        let container = container::in_start_order(pod).into_iter().find(|it| it.name() == key.container)?;
        let started_at = u32::try_from(time::parse(container.running_since())?.as_second()).ok()?;
        if last_kill.at < started_at {
            return None;
        }
        let (cause, fix) = describe_memory_kill(&container);
        let times = count(series.total_after(started_at.saturating_sub(1)).memory_kills, "time");
        let summary = format!("runs on, but a process of its {} {cause}.", container.description());
        Some(Explanation::unhealthy(pod, summary).reason(format!("That has happened {times}.")).fix(fix))
    })
}
