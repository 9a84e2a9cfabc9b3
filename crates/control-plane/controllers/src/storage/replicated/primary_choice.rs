//! Decides when the other copy of a volume becomes the primary.
//!
//! Pods that run are disturbed only if their copy has failed, or if their node is lost and they can start on the other
//! one. Otherwise the volume changes sides between two pods, as in a drain or a reboot.

use xebec_apimachinery::object::Object;
use xebec_model::container_status;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::persistent_volume::spec::node_affinity::REQUIRED;
use xebec_model::pod::all_container_statuses;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::replication::{CopyStanding, ReplicatedVolume};
use xebec_volume_records::volume_move::MOVE_TO;
use xebec_volume_rules::volume_group::{find_node_obstacle, find_pod_obstacle};

use super::{VolumeFacts, volumes_of_pod};
use crate::nodes::node_health::{is_heard, is_out_of_service};
use crate::nodes::taint_eviction::patience::delays_failover;
use crate::resources::NODES;

/// Why the other copy takes over. Each has a clause for people.
pub(super) enum HandoverCause {
    /// The old primary cannot be waited for.
    Failure(String),
    Planned(String),
}

pub(super) fn find_cause_to_hand_over(facts: &VolumeFacts<'_>) -> Option<HandoverCause> {
    let record = facts.stored.record;
    let primary = facts.stored.primary().node.as_str();
    let peer = facts.stored.peer().node.as_str();
    if !record.is_current(record.primary().peer()) || !is_heard(facts.view, peer, facts.now) {
        return None;
    }
    // One that is `Synced` is current in a moment.
    if matches!(record.standing(record.primary()), CopyStanding::Out | CopyStanding::Joined) {
        return Some(HandoverCause::Failure(format!("that on node {primary} may lack writes")));
    }
    let companions = find_companions(facts);
    if facts.is_away(primary, facts.view.settings().eviction_timeout) {
        let can_start = are_replaced(facts, primary)
            && !are_waited_for(facts, primary)
            && find_obstacle(facts, peer, &companions).is_none();
        return can_start.then(|| HandoverCause::Failure(format!("node {primary} is lost")));
    }
    // The volumes of a pod that moves arrive one after the other.
    let is_moving = companions.iter().chain([&facts.volume]).any(|it| it.annotation(MOVE_TO).is_some());
    // The next resync would overwrite the blocks that the pods have used.
    if is_moving || facts.stored.comparison.differing_bytes > 0 {
        return None;
    }
    find_planned_cause(facts, &companions).map(HandoverCause::Planned)
}

fn find_planned_cause(facts: &VolumeFacts<'_>, companions: &[Object]) -> Option<String> {
    let primary = facts.stored.primary().node.as_str();
    let peer = facts.stored.peer().node.as_str();
    let is_used = facts.pods_on(primary).next().is_some();
    // It has no controller, or its template names that node. A cordon does not keep it from running.
    if let Some(pod) = facts.pods_on(peer).find(|pod| !pod.is_terminating())
        && !is_used
        && facts.are_nodes_ready()
    {
        return Some(format!("pod {} waits there", pod.name()));
    }
    if find_obstacle(facts, peer, companions).is_some() {
        return None;
    }
    if facts.is_shutting_down(primary) {
        let can_leave = are_replaced(facts, primary) && facts.pods_on(primary).all(has_stopped);
        return can_leave.then(|| format!("node {primary} shuts down"));
    }
    if is_used {
        return None;
    }
    if let Some(obstacle) = find_obstacle(facts, primary, companions) {
        return Some(format!("node {primary} takes no pod: {obstacle}"));
    }
    // Of volumes that could follow each other, the one with the least name stays.
    let leader = companions.iter().filter(|it| is_replicated(it)).min_by_key(|it| it.name())?;
    let must_follow = leader.name() < facts.volume.name() && folder_node(leader) == Some(peer);
    must_follow.then(|| format!("its pod has the volume {} there", leader.name()))
}

fn are_replaced(facts: &VolumeFacts<'_>, node: &str) -> bool {
    facts.pods_on(node).all(|pod| pod.controller_uid().is_some() || pod.is_terminating())
}

fn are_waited_for(facts: &VolumeFacts<'_>, name: &str) -> bool {
    let Some(node) = facts.view.get(NODES, "", name) else { return false };
    !is_out_of_service(&node)
        && facts.pods_on(name).any(|pod| delays_failover(facts.view, pod, &node, facts.now))
}

fn has_stopped(pod: &Object) -> bool {
    all_container_statuses(pod).all(|status| !container_status::state::RUNNING.is_set(status))
}

/// The other volumes of the pods.
fn find_companions(facts: &VolumeFacts<'_>) -> Vec<Object> {
    let all = facts.pods.iter().flat_map(|pod| volumes_of_pod(facts.view, pod));
    all.filter(|other| other.name() != facts.volume.name()).collect()
}

/// Why the volume's pods cannot start on a node.
fn find_obstacle(facts: &VolumeFacts<'_>, name: &str, companions: &[Object]) -> Option<String> {
    let Some(node) = facts.view.get(NODES, "", name) else { return Some("it is deleted".to_owned()) };
    if let Some(obstacle) = find_node_obstacle(&node) {
        return Some(obstacle.to_owned());
    }
    if let Some(other) = companions.iter().find(|other| !can_serve_on(other, &node)) {
        return Some(format!("it lacks the volume {}", other.name()));
    }
    facts.pods.iter().find_map(|pod| find_pod_obstacle(pod, &node))
}

fn can_serve_on(volume: &Object, node: &Object) -> bool {
    match ReplicatedVolume::from_volume(volume) {
        Some(stored) => stored.side_on(node.name()).is_some_and(|side| stored.record.is_current(side)),
        None => {
            REQUIRED.find(volume).is_none_or(|it| NodeAffinity::from_node_selector(it).matches_node(node))
        }
    }
}
