//! The built-in volumes that move and are backed up together, because pods connect them.

use xebec_apimachinery::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::status;
use xebec_model::storage::uses_volume;
use xebec_model::taint::{placement_tolerations, taints};
use xebec_model::{TaintEffect, VolumePhase, condition, node};
use xebec_volume_records::local_disk::has_disk_on;
use xebec_volume_records::local_path::{KEEP_AFTER_DELETION, folder_node};
use xebec_volume_records::replicated::{ReplicationSupport, is_replicated};

use crate::disk_room::{disk_bytes, room_bytes};

/// Volumes of one node that no pod shares with any other volume.
pub struct VolumeGroup<'a> {
    /// The PersistentVolumes.
    pub volumes: Vec<&'a Object>,
    /// Those that have any of the volumes.
    pub pods: Vec<&'a Object>,
}

impl<'a> VolumeGroup<'a> {
    /// Divides the volumes that can leave a node into groups. That of an ephemeral volume ends with its pod instead.
    #[must_use]
    pub fn divide(node: &str, volumes: &'a [Object], pods: &'a [Object]) -> Vec<Self> {
        let can_move = |volume: &&Object| {
            folder_node(volume) == Some(node)
                && status::PHASE.is(volume, VolumePhase::Bound)
                && !pods.iter().any(|pod| uses_volume(pod, volume) && is_scratch_of(pod, volume))
        };
        let alone = |volume| Self { volumes: vec![volume], pods: Vec::new() };
        let mut groups = Vec::from_iter(volumes.iter().filter(can_move).map(alone));
        for pod in pods {
            let is_of_pod = |group: &mut Self| group.volumes.iter().any(|volume| uses_volume(pod, volume));
            let mut joined = Self { volumes: Vec::new(), pods: vec![pod] };
            for group in groups.extract_if(.., is_of_pod) {
                joined.volumes.extend(group.volumes);
                joined.pods.extend(group.pods);
            }
            if !joined.volumes.is_empty() {
                groups.push(joined);
            }
        }
        groups
    }

    /// Why a node cannot take the group. `all_volumes` are those of the cluster. The scheduler checks more, such as
    /// free memory.
    #[must_use]
    pub fn find_obstacle(&self, node: &Object, all_volumes: &[Object]) -> Option<String> {
        if let Some(obstacle) = find_node_obstacle(node) {
            return Some(obstacle.to_owned());
        }
        if let Some(cure) = ReplicationSupport::from_node(node).cure()
            && self.volumes.iter().any(|volume| is_replicated(volume))
        {
            return Some(cure.to_owned());
        }
        let is_there = |volume: &&Object| has_disk_on(volume, node.name());
        let needed_bytes = disk_bytes(self.volumes.iter().copied().filter(|volume| !is_there(volume)));
        let promised_bytes = disk_bytes(all_volumes.iter().filter(is_there));
        if needed_bytes > 0 && promised_bytes + needed_bytes > room_bytes(node).unwrap_or_default() {
            return Some("it has no room for the local disk".to_owned());
        }
        self.pods.iter().find_map(|pod| find_pod_obstacle(pod, node))
    }
}

/// Why a node takes no further pod.
#[must_use]
pub fn find_node_obstacle(node: &Object) -> Option<&'static str> {
    if condition::is_true(node, "Ready") {
        node::spec::UNSCHEDULABLE.get(node).then_some("it is cordoned")
    } else {
        Some("it is not ready")
    }
}

/// Why a pod cannot run on a node, by its affinity and its tolerations.
#[must_use]
pub fn find_pod_obstacle(pod: &Object, node: &Object) -> Option<String> {
    if !NodeAffinity::from_pod(pod).matches_node(node) {
        return Some(format!("the node selector or affinity of pod {} excludes it", pod.name()));
    }
    let tolerations = placement_tolerations(pod);
    let mut barriers = taints(node).into_iter().filter(|taint| taint.effect != TaintEffect::PreferNoSchedule);
    let taint = barriers.find(|taint| !tolerations.iter().any(|it| it.tolerates(taint)))?;
    Some(format!("pod {} does not tolerate its taint {}", pod.name(), taint.key))
}

fn is_scratch_of(pod: &Object, volume: &Object) -> bool {
    volume.annotation(KEEP_AFTER_DELETION) == Some("false")
        && claim_ref::NAME.get(volume).starts_with(&format!("{}-", pod.name()))
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_volume_records::volume_move::place_on_node;

    use super::*;

    fn volume(claim: &str, node: &str) -> Object {
        let mut volume =
            Object::from_typed(&json!({"metadata": {"name": claim}, "status": {"phase": "Bound"},
            "spec": {"claimRef": {"namespace": "shop", "name": claim}}}));
        place_on_node(&mut volume, node, "/v");
        volume
    }

    fn pod(name: &str, claims: &[&str]) -> Object {
        let volumes =
            claims.iter().map(|claim| json!({"name": claim, "persistentVolumeClaim": {"claimName": claim}}));
        Object::from_typed(&json!({"metadata": {"namespace": "shop", "name": name},
            "spec": {"volumes": Value::from_iter(volumes), "nodeSelector": {"disk": "fast"}}}))
    }

    #[test]
    fn volumes_that_pods_connect_move_together_to_a_node_that_suits_the_pods() {
        let mut volumes = Vec::from(["a", "b", "c", "unused"].map(|claim| volume(claim, "n1")));
        volumes.push(volume("elsewhere", "n2"));
        let pods = [pod("p", &["a"]), pod("q", &["b", "c"]), pod("r", &["a", "c"]), pod("s", &["elsewhere"])];
        let groups = VolumeGroup::divide("n1", &volumes, &pods);
        let names = |objects: &[&Object]| Vec::from_iter(objects.iter().map(|it| it.name())).join(" ");
        let outline = groups.iter().map(|group| format!("{}: {}", names(&group.volumes), names(&group.pods)));
        assert_eq!(Vec::from_iter(outline), ["unused: ", "a b c: r p q"]);

        let node = Object::from_typed(&json!({"metadata": {"name": "n2"},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
        assert_eq!(groups[0].find_obstacle(&node, &volumes), None);
        let obstacle = groups[1].find_obstacle(&node, &volumes);
        assert_eq!(obstacle.as_deref(), Some("the node selector or affinity of pod r excludes it"));
    }
}
