//! Fixtures for the tests of this crate.

mod isolation;
mod placement_cost;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use crate::queue::queue_position;
use crate::{
    PodInfo, SchedulingCache, SchedulingDecision, SchedulingOutcome, SchedulingQueue, schedule_in_order,
};

thread_local! {
    /// The number of nodes and pods that the scheduler has looked at.
    static VISITS: Cell<usize> = const { Cell::new(0) };
}

pub(crate) fn count_visits(count: usize) {
    VISITS.set(VISITS.get() + count);
}

/// A node and the pods that run on it.
pub(crate) type TestNode = (Object, Vec<Object>);

pub(crate) fn cache_with(nodes: &[TestNode]) -> SchedulingCache {
    let mut cache = SchedulingCache::default();
    for (node, pods) in nodes {
        cache.apply("nodes", node, false);
        for mut pod in pods.iter().cloned() {
            // The same pod may stand for one on each of several nodes.
            if cache.nodes.iter().flat_map(|node| &node.pods).any(|other| other.name == pod.name()) {
                pod.set(&["metadata", "name"], format!("{}-{}", pod.name(), node.name()));
            }
            pod.set(&["spec", "nodeName"], node.name());
            cache.apply("pods", &pod, false);
        }
    }
    cache
}

/// Schedules pods by descending priority, then by age. A nominated pod goes first among its equals.
pub(crate) fn schedule(
    cache: &mut SchedulingCache,
    pods: &[Arc<PodInfo>],
    list_budgets: &dyn Fn(&str) -> Vec<Object>,
) -> Vec<SchedulingDecision> {
    let mut sorted = pods.to_vec();
    sorted.sort_by_cached_key(|pod| queue_position(pod));
    schedule_in_order(cache, sorted.into_iter(), list_budgets)
}

/// One line for a decision.
pub(crate) fn describe(decision: &SchedulingDecision) -> String {
    let name = &decision.pod.name;
    match &decision.outcome {
        SchedulingOutcome::Bind { node } => format!("{name} -> {node}\n"),
        SchedulingOutcome::Reserve { node, updates } => {
            let names: Vec<&str> = updates.iter().map(|update| update.object.name()).collect();
            format!("{name} waits on {node}, writes {names:?}\n")
        }
        SchedulingOutcome::Deallocate { .. } => format!("{name} frees its devices\n"),
        SchedulingOutcome::Unschedulable { message, .. } => format!("{name}: {message}\n"),
    }
}

/// A node with two CPUs.
pub(crate) fn node(name: &str, zone: &str) -> Value {
    json!({"metadata": {"name": name, "labels": {"host": name, "topology.kubernetes.io/zone": zone}},
        "status": {"allocatable": {"cpu": "2", "memory": "4Gi", "pods": "110"}}})
}

pub(crate) fn pod(name: &str, cpu: &str) -> Value {
    json!({"metadata": {"namespace": "default", "name": name, "uid": name},
        "spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]}})
}

/// Sets the field at a path with dots.
pub(crate) fn with(mut object: Value, path: &str, value: impl Into<Value>) -> Value {
    *path.split('.').fold(&mut object, |parent, key| &mut parent[key]) = value.into();
    object
}

/// A cache and a queue, driven as the master does. All writes succeed.
#[derive(Default)]
pub(crate) struct TestScheduler {
    pub(crate) cache: SchedulingCache,
    pub(crate) queue: SchedulingQueue,
    pub(crate) now: Duration,
    /// Those of the last pass.
    pub(crate) decisions: Vec<SchedulingDecision>,
}

impl TestScheduler {
    /// Starts with the node `n1` in zone `a` and `n2` in zone `b`.
    pub(crate) fn with_two_nodes() -> Self {
        let mut scheduler = Self::default();
        scheduler.put("nodes", node("n1", "a")).put("nodes", node("n2", "b"));
        scheduler
    }

    pub(crate) fn put(&mut self, resource: &str, object: Value) -> &mut Self {
        self.apply(resource, &object, false)
    }

    pub(crate) fn delete(&mut self, resource: &str, object: Value) -> &mut Self {
        self.apply(resource, &object, true)
    }

    fn apply(&mut self, resource: &str, object: &Value, deleted: bool) -> &mut Self {
        let object = Object::from_typed(object);
        self.cache.apply(resource, &object, deleted);
        if resource == "pods" {
            self.queue.apply(&object, deleted);
        }
        self
    }

    /// Runs a pass after every back-off has ended.
    pub(crate) fn pass(&mut self) -> String {
        self.pass_after(Duration::from_secs(60))
    }

    pub(crate) fn pass_after(&mut self, delay: Duration) -> String {
        self.now += delay;
        self.cache.take_events().iter().for_each(|event| self.queue.wake(event));
        self.queue.end_backoffs(self.now);
        let pods = std::iter::from_fn(|| self.queue.pop());
        self.decisions = schedule_in_order(&mut self.cache, pods, &|_| Vec::new());
        for decision in &self.decisions {
            self.queue.record(decision, self.now);
            self.queue.finish(&decision.pod, true);
        }
        self.decisions.iter().map(describe).collect::<String>().trim_end().to_owned()
    }
}
