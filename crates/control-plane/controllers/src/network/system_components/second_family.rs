//! Finds system pods that have missed the cluster's second IP family.
//!
//! When a cluster gains one, its nodes get their ranges while its system pods roll out. A pod that starts before its
//! node has set up the range keeps a single address for life.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{CREATION_TIMESTAMP, OWNER_REFERENCES};
use xebec_model::{owner_reference, pod};

use super::manifests::KUBE_SYSTEM;
use super::node_spread::stable_pods;
use crate::resources::REPLICA_SETS;
use crate::view::ClusterView;

/// How long all pods of the app must have been ready before one goes.
const STABLE_AFTER: Duration = Duration::from_secs(5);
/// Only the pods of this time after the start of a rollout are replaced. A node that cannot give the address would
/// otherwise get new ones for ever.
const ROLLOUT_TIME: SignedDuration = SignedDuration::from_mins(2);

/// A pod of the app that has a single address in a cluster with two families.
pub(super) fn pod_without(view: &dyn ClusterView, now: Timestamp, app: &str) -> Option<Object> {
    if view.settings().pod_cidr.ranges().count() < 2 {
        return None;
    }
    let app_pods = stable_pods(view, now, app, STABLE_AFTER)?;
    if app_pods.len() < 2 {
        return None;
    }
    let start = app_pods.iter().filter_map(|pod| rollout_start(view, pod)).max()?;
    let is_of_rollout = |pod: &Object| {
        CREATION_TIMESTAMP.find(pod).is_some_and(|created| created.duration_since(start) < ROLLOUT_TIME)
    };
    app_pods.into_iter().find(|pod| pod::status::POD_IPS.get(pod).len() == 1 && is_of_rollout(pod))
}

/// When the pod's ReplicaSet was created.
fn rollout_start(view: &dyn ClusterView, pod: &Object) -> Option<Timestamp> {
    let owner = OWNER_REFERENCES.get(pod).next()?;
    CREATION_TIMESTAMP.find(&view.get(REPLICA_SETS, KUBE_SYSTEM, owner_reference::NAME.get(owner))?)
}
