//! The volumes that move together, because a pod needs them all on one node, and the nodes that can take them. Pure.

use xebec_api::object::Object;
use xebec_model::local_disk::{is_local_disk, room_bytes};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::status;
use xebec_model::pod::is_terminal;
use xebec_model::storage::{KEEP_AFTER_DELETION, capacity_bytes, claim_names, folder_node};
use xebec_model::taint::{placement_tolerations, taints};
use xebec_model::{TaintEffect, VolumePhase, condition, node};

pub(crate) struct MoveGroup<'a> {
    pub(crate) volumes: Vec<&'a Object>,
    /// Those that have any of the volumes.
    pub(crate) pods: Vec<&'a Object>,
}

impl<'a> MoveGroup<'a> {
    /// Divides the volumes that can leave a node into groups. That of an ephemeral volume ends with its pod instead.
    pub(crate) fn divide(node: &str, volumes: &'a [Object], pods: &'a [Object]) -> Vec<Self> {
        let can_move = |volume: &&Object| {
            folder_node(volume) == Some(node)
                && status::PHASE.is(volume, VolumePhase::Bound)
                && !pods.iter().any(|pod| uses(pod, volume) && is_scratch_of(pod, volume))
        };
        let alone = |volume| Self { volumes: vec![volume], pods: Vec::new() };
        let mut groups = Vec::from_iter(volumes.iter().filter(can_move).map(alone));
        for pod in pods {
            let is_of_pod = |group: &mut Self| group.volumes.iter().any(|volume| uses(pod, volume));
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
    pub(crate) fn find_obstacle(&self, node: &Object, all_volumes: &[Object]) -> Option<String> {
        if !condition::is_true(node, "Ready") {
            return Some("it is not ready".to_owned());
        }
        if node::spec::UNSCHEDULABLE.get(node) {
            return Some("it is cordoned".to_owned());
        }
        let needed_bytes = disk_bytes(self.volumes.iter().copied());
        let promised_bytes = disk_bytes(all_volumes.iter().filter(|it| folder_node(it) == Some(node.name())));
        if needed_bytes > 0 && promised_bytes + needed_bytes > room_bytes(node).unwrap_or_default() {
            return Some("it has no room for the local disk".to_owned());
        }
        self.pods.iter().find_map(|pod| find_pod_obstacle(pod, node))
    }
}

fn find_pod_obstacle(pod: &Object, node: &Object) -> Option<String> {
    if !NodeAffinity::from_pod(pod).matches_node(node) {
        return Some(format!("the node selector or affinity of pod {} excludes it", pod.name()));
    }
    let tolerations = placement_tolerations(pod);
    let mut barriers = taints(node).into_iter().filter(|taint| taint.effect != TaintEffect::PreferNoSchedule);
    let taint = barriers.find(|taint| !tolerations.iter().any(|it| it.tolerates(taint)))?;
    Some(format!("pod {} does not tolerate its taint {}", pod.name(), taint.key))
}

fn disk_bytes<'a>(volumes: impl Iterator<Item = &'a Object>) -> i128 {
    volumes.filter(|volume| is_local_disk(volume)).map(capacity_bytes).sum()
}

pub(super) fn uses_claim(pod: &Object, claim: &str) -> bool {
    !is_terminal(pod) && claim_names(pod).any(|name| name == claim)
}

fn uses(pod: &Object, volume: &Object) -> bool {
    pod.namespace() == claim_ref::NAMESPACE.get(volume) && uses_claim(pod, claim_ref::NAME.get(volume))
}

fn is_scratch_of(pod: &Object, volume: &Object) -> bool {
    volume.annotation(KEEP_AFTER_DELETION) == Some("false")
        && claim_ref::NAME.get(volume).starts_with(&format!("{}-", pod.name()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use xebec_model::volume_move::place_on_node;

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
        let groups = MoveGroup::divide("n1", &volumes, &pods);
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
