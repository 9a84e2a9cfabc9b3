//! Moves replicas of a system Deployment to different nodes, so that the failure of one node does
//! not stop all of them.
//!
//! The scheduler spreads them where it can. But all replicas start on the first node of a new
//! cluster. Once another node joins, one pod is deleted, and the scheduler places its replacement
//! there. If the replacement lands on the same node again, the other node had no capacity, and the
//! pod stays.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::{node, pod};

use super::manifests::KUBE_SYSTEM;
use crate::nodes::node_health;
use crate::plan::Plan;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;
use crate::{conditions, pods};

/// The label with the name of the app.
pub(super) const APP_LABEL: &str = "k8s-app";
/// The time after which a ready pod counts as stable.
const STABLE_AFTER: Duration = Duration::from_secs(30);

/// The spread constraints of the pod template: the scheduler prefers nodes without a pod of this
/// app.
pub(super) fn spread_constraints(app: &str) -> Value {
    json!([{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": {"matchLabels": {APP_LABEL: app}}}])
}

/// Deletes a pod of the app if all `replicas` are stable on one node and another node could run it.
pub(super) fn separate_pods(
    view: &dyn ClusterView,
    now: Timestamp,
    app: &str,
    replicas: u32,
    plan: &mut Plan,
) {
    if let Some(pod) = pod_to_move(view, now, app, replicas) {
        plan.delete(PODS, &pod);
    }
}

/// The active pods of an app, if all of them have been ready for `min_ready`.
pub(super) fn stable_pods(
    view: &dyn ClusterView,
    now: Timestamp,
    app: &str,
    min_ready: Duration,
) -> Option<Vec<Object>> {
    let selector = LabelSelector::from_pairs([(APP_LABEL, app)]);
    let app_pods: Vec<_> = view.selected_pods(KUBE_SYSTEM, &selector).filter(pod::is_active).collect();
    let is_stable = |pod: &Object| pods::time_until_available(pod, min_ready, now) == Some(Duration::ZERO);
    app_pods.iter().all(is_stable).then_some(app_pods)
}

fn pod_to_move(view: &dyn ClusterView, now: Timestamp, app: &str, replicas: u32) -> Option<Object> {
    // A large cluster has one more on each node, and those need not all be read.
    let selector = LabelSelector::from_pairs([(APP_LABEL, app)]);
    if view.selected_pods(KUBE_SYSTEM, &selector).filter(pod::is_active).nth(replicas as usize).is_some() {
        return None;
    }
    let app_pods = stable_pods(view, now, app, STABLE_AFTER)?;
    let node_name = |pod: &Object| pod::spec::NODE_NAME.get(pod).to_owned();
    let node = node_name(app_pods.first()?);
    let complete = usize::try_from(replicas).ok() == Some(app_pods.len());
    if !complete || app_pods.iter().any(|pod| node_name(pod) != node) {
        return None;
    }
    let created = |pod: &Object| metadata::CREATION_TIMESTAMP.find(pod);
    let pod = app_pods.into_iter().max_by_key(created)?;
    let created = created(&pod)?;
    let became_ready_later =
        |other: &Object| conditions::transition_time(other, "Ready").is_some_and(|since| since > created);
    let is_alternative = |other: &Object| {
        other.name() != node && node_health::is_ready(other) && node::spec::TAINTS.get(other).is_empty()
    };
    view.scan(NODES, None).any(|other| is_alternative(&other) && became_ready_later(&other)).then_some(pod)
}
