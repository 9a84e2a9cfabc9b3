//! Decides when the other copy of a volume becomes the primary.
//!
//! Pods that run are disturbed only if their copy has failed, or if their node is lost and they can start on the other
//! one. Otherwise the volume changes sides between two pods, as in a drain or a reboot.

use xebec_api::object::Object;
use xebec_model::container_status;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::persistent_volume::spec::node_affinity::REQUIRED;
use xebec_model::pod::{all_container_statuses, node_name};
use xebec_model::replicated::is_replicated;
use xebec_model::storage::folder_node;
use xebec_model::volume_group::{find_node_obstacle, find_pod_obstacle};
use xebec_model::volume_move::MOVE_TO;
use xebec_replication::{CopyStanding, ReplicatedVolume};

use super::{VolumeFacts, volumes_of_pod};
use crate::nodes::node_health::is_heard;
use crate::resources::NODES;

/// A clause with the cause, if the other copy should take over now.
pub(super) fn find_cause_to_hand_over(facts: &VolumeFacts<'_>) -> Option<String> {
    let record = facts.stored.record;
    let primary = facts.stored.primary().node.as_str();
    let peer = facts.stored.peer().node.as_str();
    if !record.is_current(record.primary().peer()) || !is_heard(facts.view, peer, facts.now) {
        return None;
    }
    // One that is `Synced` is current in a moment.
    if matches!(record.standing(record.primary()), CopyStanding::Out | CopyStanding::Joined) {
        return Some(format!("that on node {primary} may lack writes"));
    }
    let companions = find_companions(facts);
    if find_obstacle(facts, peer, &companions).is_some() {
        return None;
    }
    let running = Vec::from_iter(facts.pods.iter().filter(|pod| node_name(pod) == Some(primary)));
    let are_replaced = running.iter().all(|pod| pod.controller_uid().is_some() || pod.is_terminating());
    if facts.is_away(primary, facts.view.settings().eviction_timeout) {
        return are_replaced.then(|| format!("node {primary} is lost"));
    }
    if facts.is_shutting_down(primary) {
        let have_stopped = running.iter().all(|pod| has_stopped(pod));
        return (are_replaced && have_stopped).then(|| format!("node {primary} shuts down"));
    }
    // The volumes of a pod that moves arrive one after the other.
    let is_moving = companions.iter().chain([&facts.volume]).any(|it| it.annotation(MOVE_TO).is_some());
    if !running.is_empty() || is_moving {
        return None;
    }
    // Nothing would start it on the other node.
    if let Some(pod) =
        facts.pods.iter().find(|pod| node_name(pod) == Some(peer) && pod.controller_uid().is_none())
    {
        return Some(format!("pod {} waits there", pod.name()));
    }
    if let Some(obstacle) = find_obstacle(facts, primary, &companions) {
        return Some(format!("node {primary} takes no pod: {obstacle}"));
    }
    // Of volumes that could follow each other, the one with the least name stays.
    let leader = companions.iter().filter(|it| is_replicated(it)).min_by_key(|it| it.name())?;
    let must_follow = leader.name() < facts.volume.name() && folder_node(leader) == Some(peer);
    must_follow.then(|| format!("its pod has the volume {} there", leader.name()))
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
