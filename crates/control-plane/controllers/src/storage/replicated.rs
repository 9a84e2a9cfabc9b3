//! The leader's part in replicated volumes: it names the primary, removes the pods of the other node, and gives a copy
//! whose node stays away to another one.
//!
//! Clocks decide only when that happens. Each of these writes is safe at any time.

mod primary_choice;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::spec::VOLUME_NAME;
use xebec_model::pod::{all_container_statuses, is_terminal, node_name};
use xebec_model::storage::{claim_names, class_name};
use xebec_model::{container_status, storage_class};
use xebec_volume_records::local_path::local_path_node_label;
use xebec_volume_records::replicated::{REBUILD_AFTER, is_replicated};
use xebec_volume_records::replication::{CopyMember, ReplicatedVolume};
use xebec_volume_rules::copy_placement::{CopyPlacement, PlacementError};

use self::primary_choice::HandoverCause;
use super::claim_events::{COMPONENT, warn};
use super::storage_link::StorageLink;
use super::{claim_of_volume, object_keys, pods_of_volume};
use crate::controller::{Controller, ObjectKey};
use crate::nodes::node_health::{is_lost, is_shutting_down, time_since_heartbeat};
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::pods;
use crate::resources::{NODES, PODS, STORAGE_CLASSES, VOLUME_CLAIMS, VOLUMES};
use crate::view::ClusterView;

const DEFAULT_REBUILD_AFTER: Duration = Duration::from_secs(600);
/// How often a volume without a second current copy is looked at. A node that is heard again causes no event.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The same, while only a rebuild can become due. The search for its node reads all nodes.
const REBUILD_INTERVAL: Duration = Duration::from_secs(30);
/// The same, while a node of the volume is not ready.
const FAILOVER_INTERVAL: Duration = Duration::from_millis(500);
/// A younger pod that has not started is left on the wrong node for now. Its template may name that node, and would replace it without end.
const MIN_POD_AGE: Duration = Duration::from_secs(10);

/// The controller of replicated volumes.
pub(crate) struct ReplicatedVolumes;

impl Controller for ReplicatedVolumes {
    fn name(&self) -> &'static str {
        "replicated-volumes"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if !matches!(resource, VOLUMES | PODS | NODES)
            || view.count_related(&ObjectLink::ReplicatedVolumes) == 0
        {
            return Vec::new();
        }
        let mut volumes = match resource {
            VOLUMES if is_replicated(object) => {
                // The other volumes of its pods may have to follow it.
                let pods = pods_of_volume(view, object);
                pods.iter().flat_map(|pod| volumes_of_pod(view, pod)).chain([object.clone()]).collect()
            }
            PODS => volumes_of_pod(view, object),
            NODES => view.linked(&StorageLink::DisksOnNode(local_path_node_label(object.name()))),
            _ => Vec::new(),
        };
        volumes.retain(is_replicated);
        object_keys(VOLUMES, &volumes)
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(volume) = view.get(VOLUMES, "", &key.name) else { return plan };
        let Some(stored) = ReplicatedVolume::from_volume(&volume) else { return plan };
        let mut pods = pods_of_volume(view, &volume);
        pods.retain(|pod| !is_terminal(pod));
        let facts = VolumeFacts { view, claim: claim_of_volume(view, &volume), volume, stored, pods, now };
        if let Some(cause) = primary_choice::find_cause_to_hand_over(&facts) {
            facts.hand_over(&cause, &mut plan);
            return plan;
        }
        facts.remove_stranded_pods(&mut plan);
        facts.rebuild_if_due(&mut plan);
        if facts.stored.record.is_primary_alone() && facts.are_pods_on_primary() {
            plan.requeue(REBUILD_INTERVAL);
        } else if !facts.stored.record.is_redundant() {
            plan.requeue(RETRY_INTERVAL);
        } else if !facts.are_nodes_ready() {
            plan.requeue(FAILOVER_INTERVAL);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        object_keys(VOLUMES, &view.related(&ObjectLink::ReplicatedVolumes))
    }
}

/// Describes the copies in a new volume.
pub(super) fn give_copies(
    view: &dyn ClusterView,
    volume: &mut Object,
    primary: &Object,
    class: &Object,
) -> Result<(), PlacementError> {
    let peer = choose_peer(view, volume, primary, Some(class))?;
    ReplicatedVolume::new(CopyMember::from_node(primary), peer).set(volume);
    Ok(())
}

fn choose_peer(
    view: &dyn ClusterView,
    volume: &Object,
    primary: &Object,
    class: Option<&Object>,
) -> Result<CopyMember, PlacementError> {
    let namespace = claim_ref::NAMESPACE.get(volume);
    let mut pods =
        view.linked(&StorageLink::PodsOfClaim(namespace.into(), claim_ref::NAME.get(volume).into()));
    pods.retain(|pod| !is_terminal(pod));
    let companions = Vec::from_iter(pods.iter().flat_map(|pod| volumes_of_pod(view, pod)));
    let list_disks = |node: &str| view.linked(&StorageLink::DisksOnNode(local_path_node_label(node)));
    let placement =
        CopyPlacement { volume, class, pods: &pods, companions: &companions, list_disks: &list_disks };
    placement.choose_peer(primary, view.scan(NODES, None))
}

fn has_started(pod: &Object) -> bool {
    all_container_statuses(pod).any(|status| container_status::CONTAINER_ID.is_set(status))
}

fn volumes_of_pod(view: &dyn ClusterView, pod: &Object) -> Vec<Object> {
    let claims = claim_names(pod).filter_map(|name| view.get(VOLUME_CLAIMS, pod.namespace(), &name));
    claims.filter_map(|claim| view.get(VOLUMES, "", VOLUME_NAME.get(&claim))).collect()
}

struct VolumeFacts<'a> {
    view: &'a dyn ClusterView,
    volume: Object,
    stored: ReplicatedVolume,
    claim: Option<Object>,
    /// Those of the claim that have not finished.
    pods: Vec<Object>,
    now: Timestamp,
}

impl VolumeFacts<'_> {
    fn are_nodes_ready(&self) -> bool {
        let members = [self.stored.primary(), self.stored.peer()];
        members
            .iter()
            .all(|it| self.view.get(NODES, "", &it.node).is_some_and(|node| crate::is_node_ready(&node)))
    }

    fn pods_on(&self, node: &str) -> impl Iterator<Item = &Object> {
        self.pods.iter().filter(move |pod| node_name(pod) == Some(node))
    }

    fn are_pods_on_primary(&self) -> bool {
        self.pods.iter().filter_map(node_name).all(|node| node == self.stored.primary().node)
    }

    fn is_shutting_down(&self, node: &str) -> bool {
        self.view.get(NODES, "", node).is_some_and(|node| is_shutting_down(&node))
    }

    /// Whether a Node is deleted, or has been silent for this long.
    fn is_away(&self, node: &str, time: Duration) -> bool {
        self.view.get(NODES, "", node).is_none_or(|node| {
            is_lost(self.view, &node, self.now) && time_since_heartbeat(self.view, &node, self.now) >= time
        })
    }

    fn store(&self, changed: ReplicatedVolume, reason: &str, message: String, plan: &mut Plan) {
        let mut volume = self.volume.clone();
        changed.set(&mut volume);
        plan.update(&self.volume, volume);
        plan.record(COMPONENT, self.claim.as_ref().unwrap_or(&self.volume), reason, message);
    }

    fn hand_over(&self, cause: &HandoverCause, plan: &mut Plan) {
        let mut changed = self.stored.clone();
        changed.is_failover = matches!(cause, HandoverCause::Failure(_));
        let (HandoverCause::Failure(cause) | HandoverCause::Planned(cause)) = cause;
        let peer = changed.record.primary().peer();
        changed.record = changed.record.hand_over(peer).expect("only a current copy is chosen");
        let message = format!("The copy on node {} takes over, because {cause}", changed.primary().node);
        self.store(changed, "PrimaryChanged", message, plan);
    }

    /// A silent node never confirms the end of its pod. Once the primary is alone, that pod can no longer sync a write,
    /// so its name is freed.
    fn remove_stranded_pods(&self, plan: &mut Plan) {
        let primary = &self.stored.primary().node;
        for pod in
            self.pods.iter().filter(|pod| pod.controller_uid().is_some() && !pods::is_force_deleted(pod))
        {
            let Some(node) = node_name(pod).filter(|node| node != primary) else { continue };
            let due = CREATION_TIMESTAMP.find(pod).and_then(|time| time.checked_add(MIN_POD_AGE).ok());
            if let Some(due) = due.filter(|due| *due > self.now)
                && !has_started(pod)
            {
                plan.requeue_at(due, self.now);
                continue;
            }
            let message = format!("Its replicated volume {} is now on node {primary}", self.volume.name());
            if self.stored.record.is_primary_alone() && self.is_away(node, Duration::ZERO) {
                pods::mark_disrupted(pod, "DeletionByPodGC", &message, self.now, plan);
                plan.delete_with_grace(PODS, pod, Some(0));
            } else if !pod.is_terminating() {
                pods::mark_disrupted(pod, "DeletionByPodGC", &message, self.now, plan);
                plan.delete(PODS, pod);
            } else {
                continue;
            }
            plan.record(COMPONENT, pod, "VolumeFailedOver", message);
        }
    }

    fn rebuild_if_due(&self, plan: &mut Plan) {
        let class = class_name(&self.volume).and_then(|name| self.view.get(STORAGE_CLASSES, "", name));
        let seconds =
            class.as_ref().and_then(|it| storage_class::PARAMETERS.get(it).text(REBUILD_AFTER).parse().ok());
        let lost = &self.stored.peer().node;
        // The lost copy may be all that is left if the primary does not come back.
        let has_source = self.stored.record.is_primary_alone()
            && self.stored.primary().report.wait.is_none()
            && !self.is_away(&self.stored.primary().node, Duration::ZERO);
        if !has_source || !self.is_away(lost, seconds.map_or(DEFAULT_REBUILD_AFTER, Duration::from_secs)) {
            return;
        }
        let Some(primary) = self.view.get(NODES, "", &self.stored.primary().node) else { return };
        match choose_peer(self.view, &self.volume, &primary, class.as_ref()) {
            Ok(peer) if peer.node == *lost => {}
            Ok(peer) => {
                let message = format!("Node {} gets a new copy, because node {lost} stays away", peer.node);
                self.store(self.stored.clone().with_new_peer(peer), "CopyRebuilding", message, plan);
            }
            Err(lack) => {
                if let Some(claim) = &self.claim {
                    warn(self.view, claim, "CopyNotRebuilt", lack.to_string(), plan);
                }
            }
        }
    }
}
