//! The resources that pods occupy on each node, updated from changes. A scheduling pass does not read
//! bound pods again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xebec_api::pod::{is_terminal, node_name};
use xebec_scheduler::{NodeInfo, PodInfo};
use xebec_state::{Key, State};

use crate::leader::state_changes::{self, ObjectChange};

/// The nodes and the resources that their pods occupy.
#[derive(Default)]
pub(crate) struct NodeOccupancy {
    /// Each node without its pods.
    nodes_without_pods: BTreeMap<String, NodeInfo>,
    /// The pods by node name. The node itself may not exist.
    pods: BTreeMap<String, BTreeMap<Key, Arc<PodInfo>>>,
    /// The node of each pod.
    node_by_pod: BTreeMap<Key, String>,
    /// Each node with its pods. Outdated for those in `changed_nodes`.
    nodes_with_pods: BTreeMap<String, NodeInfo>,
    /// The nodes with changes since the last call of `nodes`.
    changed_nodes: BTreeSet<String>,
}

impl NodeOccupancy {
    /// Builds the occupancy from a whole state.
    pub(crate) fn from_state(state: &State) -> Self {
        let mut occupancy = Self::default();
        for resource in ["nodes", "pods"] {
            for object in
                state.list(resource, None).filter_map(|(_, _, entry)| state_changes::object_from_entry(entry))
            {
                occupancy.apply_change(&ObjectChange { resource: resource.into(), deleted: false, object });
            }
        }
        occupancy
    }

    /// Updates the occupancy after a change.
    pub(crate) fn apply_change(&mut self, change: &ObjectChange) {
        match &*change.resource {
            "nodes" => self.apply_node_change(change),
            "pods" => self.apply_pod_change(change),
            _ => {}
        }
    }

    fn apply_node_change(&mut self, change: &ObjectChange) {
        let name = change.object.name();
        if change.deleted {
            self.nodes_without_pods.remove(name);
        } else {
            self.nodes_without_pods.insert(name.to_owned(), NodeInfo::from_node(&change.object));
        }
        self.changed_nodes.insert(name.to_owned());
    }

    fn apply_pod_change(&mut self, change: &ObjectChange) {
        let pod = &change.object;
        let key = Key::new("pods", pod.namespace(), pod.name());
        if let Some(node) = self.node_by_pod.remove(&key) {
            if let Some(pods) = self.pods.get_mut(&node) {
                pods.remove(&key);
                if pods.is_empty() {
                    self.pods.remove(&node);
                }
            }
            self.changed_nodes.insert(node);
        }
        if let Some(node) = node_name(pod).filter(|_| !change.deleted && !is_terminal(pod)) {
            let pods = self.pods.entry(node.to_owned()).or_default();
            pods.insert(key.clone(), Arc::new(PodInfo::from_object(pod)));
            self.node_by_pod.insert(key, node.to_owned());
            self.changed_nodes.insert(node.to_owned());
        }
    }

    /// All nodes with their pods, ordered by name.
    pub(crate) fn nodes(&mut self) -> Vec<NodeInfo> {
        for name in std::mem::take(&mut self.changed_nodes) {
            let Some(mut node) = self.nodes_without_pods.get(&name).cloned() else {
                self.nodes_with_pods.remove(&name);
                continue;
            };
            self.pods.get(&name).into_iter().flat_map(BTreeMap::values).for_each(|pod| node.add(pod));
            self.nodes_with_pods.insert(name, node);
        }
        self.nodes_with_pods.values().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use xebec_api::object::Object;
    use xebec_scheduler::{NamespaceLabels, filter_failures};

    fn change(resource: &str, deleted: bool, object: &Value) -> ObjectChange {
        let object = Object::from_json(object.to_string().as_bytes()).expect("an object");
        ObjectChange { resource: resource.into(), deleted, object }
    }

    fn node(name: &str, pods: u32) -> Value {
        json!({"metadata": {"name": name}, "status": {"allocatable": {"pods": pods}}})
    }

    fn pod(name: &str, node: &str, phase: &str) -> Value {
        json!({"metadata": {"namespace": "default", "name": name}, "spec": {"nodeName": node},
            "status": {"phase": phase}})
    }

    /// Each node, and whether it has room for one more pod.
    fn has_room(occupancy: &mut NodeOccupancy) -> Vec<(String, bool)> {
        let nodes = occupancy.nodes();
        let pending = Object::from_json(pod("new", "", "Pending").to_string().as_bytes()).expect("an object");
        let refusals = filter_failures(&PodInfo::from_object(&pending), &nodes, &NamespaceLabels::default());
        nodes.into_iter().zip(refusals).map(|(node, refused)| (node.name, refused.is_empty())).collect()
    }

    #[test]
    fn pods_occupy_nodes_until_they_end_move_or_are_deleted() {
        let mut occupancy = NodeOccupancy::default();
        let expected = |n1: bool, n2: bool| [("n1".to_owned(), n1), ("n2".to_owned(), n2)].to_vec();
        occupancy.apply_change(&change("pods", false, &pod("early", "n2", "Running")));
        occupancy.apply_change(&change("nodes", false, &node("n1", 1)));
        occupancy.apply_change(&change("nodes", false, &node("n2", 1)));
        assert_eq!(has_room(&mut occupancy), expected(true, false), "a pod may be known before its node");
        occupancy.apply_change(&change("pods", false, &pod("a", "", "Pending")));
        occupancy.apply_change(&change("pods", false, &pod("a", "n1", "Pending")));
        occupancy.apply_change(&change("pods", false, &pod("early", "n2", "Succeeded")));
        assert_eq!(has_room(&mut occupancy), expected(false, true));
        occupancy.apply_change(&change("nodes", false, &node("n1", 2)));
        assert_eq!(has_room(&mut occupancy), expected(true, true));
        occupancy.apply_change(&change("nodes", false, &node("n1", 1)));
        occupancy.apply_change(&change("pods", true, &pod("a", "n1", "Running")));
        assert_eq!(has_room(&mut occupancy), expected(true, true));
        occupancy.apply_change(&change("nodes", true, &node("n2", 1)));
        assert_eq!(has_room(&mut occupancy), [("n1".to_owned(), true)]);
        assert!(
            occupancy.pods.is_empty() && occupancy.node_by_pod.is_empty(),
            "deleted pods leave no entries"
        );
    }
}
