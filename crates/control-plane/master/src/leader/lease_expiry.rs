//! Marks a lost node as fenced once the delay that it announced has passed. See [`xebec_model::fencing`].
//!
//! The count begins when this leader has seen the taint `unreachable` in its applied state, so every renewal
//! of the node's lease is older. It runs on the monotonic clock, and begins anew with each leader.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::{Action, EventRecord, EventType};
use xebec_host::wakeups::next_tick;
use xebec_json::json;
use xebec_model::fencing::{FENCED, fence_delay};
use xebec_model::node;
use xebec_model::taint::{UNREACHABLE, taints};
use xebec_state::json_scan;

use crate::leader::execute::execute;
use crate::leader::{LeaderTerm, time_before};

const COMPONENT: &str = "node-fencing";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Marks nodes until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let mut losses = NodeLosses::default();
    loop {
        next_tick(CHECK_INTERVAL).await;
        let nodes = silent_nodes(&term);
        let listening_since = (term.context.listening_since)();
        for node in losses.find_fenced(nodes, listening_since, Instant::now()) {
            if let Err(error) = Box::pin(execute(&term, COMPONENT, mark_fenced(&term, node))).await {
                tracing::warn!(%error, "failed to mark a node as fenced; will retry");
            }
        }
    }
}

/// The tainted nodes without a recent heartbeat. The others are not decoded: a new leader has heard none yet.
fn silent_nodes(term: &LeaderTerm) -> Vec<Object> {
    let context = &term.context;
    let limit = time_before(context.clock.now(), context.settings.node_timeout);
    let state = context.api.store().state();
    let nodes = state.list("nodes", None);
    let silent = nodes.filter(|(_, name, _)| (context.last_seen)(name).is_none_or(|seen| seen < limit));
    let tainted = silent.filter(|(.., entry)| {
        json_scan::find(&entry.value, node::spec::TAINTS.path().iter().copied()).is_some()
    });
    tainted.filter_map(|(_, _, entry)| decode_entry(entry)).collect()
}

/// When this leader first saw each loss. A loss is a node's UID and the time on its taint, so a node that
/// returned between two checks is counted anew.
#[derive(Default)]
struct NodeLosses(BTreeMap<(String, String), Instant>);

impl NodeLosses {
    /// Of the silent nodes, returns those that have fenced themselves and lack the mark.
    fn find_fenced(&mut self, silent: Vec<Object>, listening_since: Instant, now: Instant) -> Vec<Object> {
        let earlier = std::mem::take(&mut self.0);
        let is_due = |node: &Object| {
            let Some((loss, delay)) = find_loss(node).zip(fence_delay(node)) else { return false };
            let since = earlier.get(&loss).map_or(now, |since| listening_since.max(*since));
            self.0.insert(loss, since);
            // The margin is for clocks that run at different rates.
            now.saturating_duration_since(since) >= delay + delay / 10
        };
        silent.into_iter().filter(is_due).collect()
    }
}

fn find_loss(node: &Object) -> Option<(String, String)> {
    let taints = taints(node);
    if taints.iter().any(|taint| taint.key == FENCED) {
        return None;
    }
    let unreachable = taints.into_iter().find(|taint| taint.key == UNREACHABLE)?;
    Some((node.uid().to_owned(), unreachable.time_added?))
}

/// The update fails if the Node has changed since it was judged.
fn mark_fenced(term: &LeaderTerm, mut node: Object) -> Vec<Action> {
    node::spec::TAINTS.push(
        &mut node,
        json!({"key": FENCED, "effect": "NoSchedule", "timeAdded": rfc3339(term.context.clock.now())}),
    );
    let message =
        format!("Node {} has fenced itself: the pods of its StatefulSets are replaced", node.name());
    let event = EventRecord::new(&node, COMPONENT, EventType::Warning, "NodeFenced", message);
    vec![Action::Update(node), Action::Record(event)]
}

#[cfg(test)]
mod tests {
    use xebec_model::fencing::FENCE_DELAY;

    use super::*;

    fn lost_node(taint_time: &str) -> Object {
        Object::from_typed(&json!({"metadata": {"uid": "u", "annotations": {FENCE_DELAY: "90"}},
            "spec": {"taints": [{"key": UNREACHABLE, "effect": "NoExecute", "timeAdded": taint_time}]}}))
    }

    /// The first second at which the node counts as fenced. `observe` gives the node if it is silent, and the
    /// second since which the leader listens.
    fn fenced_at(observe: impl Fn(u64) -> (Option<Object>, u64)) -> Option<u64> {
        let mut losses = NodeLosses::default();
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        (0..1000).find(|second| {
            let (node, listening_since) = observe(*second);
            !losses.find_fenced(Vec::from_iter(node), at(listening_since), at(*second)).is_empty()
        })
    }

    #[test]
    fn only_an_unbroken_loss_counts() {
        let lost = || Some(lost_node("long ago"));
        assert_eq!(fenced_at(|_| (lost(), 0)), Some(99));
        assert_eq!(fenced_at(|now| (if now == 49 { None } else { lost() }, 0)), Some(149), "heard once");
        assert_eq!(fenced_at(|now| (lost(), now.min(50))), Some(149), "the leader was stalled");
        let lost_twice = |now| Some(lost_node(if now < 50 { "first" } else { "second" }));
        assert_eq!(fenced_at(|now| (lost_twice(now), 0)), Some(149), "back between two checks");
    }

    #[test]
    fn silence_proves_nothing_without_the_promise_and_the_taint() {
        for path in [["metadata", "annotations"], ["spec", "taints"]] {
            let mut node = lost_node("long ago");
            node.remove(&path);
            assert_eq!(fenced_at(|_| (Some(node.clone()), 0)), None, "{path:?}");
        }
    }
}
