//! What the scheduler knows of the cluster, updated one object at a time.
//!
//! The cache also holds the scheduler's own decisions until the stored objects show them. All of it
//! follows from those objects, so a new leader starts from them alone.

mod pod_index;
mod spread_counts;
mod zone_counts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::pod::{is_terminal, node_name};
use xebec_model::resource_claim;

pub(crate) use self::pod_index::PodLookup;
use self::pod_index::{PlacedPod, PodIndex};
use self::spread_counts::SpreadCounts;
pub(crate) use self::spread_counts::{DomainCounts, DomainHistogram};
use self::zone_counts::ZoneCounts;
use crate::devices::{DEVICE_CLAIMS, DeviceInventory};
use crate::namespace_labels::NamespaceLabels;
use crate::node_info::NodeInfo;
use crate::volumes::StorageInventory;
use crate::{ClusterEvent, NamespacedName, PodInfo, is_pending};

/// The nodes with their pods, and the other objects that filters read.
#[derive(Debug, Default)]
pub struct SchedulingCache {
    /// Ordered by name.
    pub(crate) nodes: Vec<NodeInfo>,
    pub(crate) namespaces: NamespaceLabels,
    pub(crate) storage: StorageInventory,
    pub(crate) devices: DeviceInventory,
    pub(crate) zone_counts: ZoneCounts,
    /// Where the next search for feasible nodes starts.
    pub(crate) next_node: usize,
    pods: PodIndex,
    spread_counts: SpreadCounts,
    /// The pods whose node does not exist, by its name.
    orphans: BTreeMap<String, Vec<Arc<PodInfo>>>,
    events: BTreeSet<ClusterEvent>,
}

impl SchedulingCache {
    /// The storage names of the resources that the scheduler reads.
    pub fn resources() -> impl Iterator<Item = &'static str> {
        let devices = DeviceInventory::RESOURCES.iter().copied();
        ["namespaces", "nodes", "pods"].into_iter().chain(StorageInventory::RESOURCES).chain(devices)
    }

    /// Takes in the newest version of an object, or its last one if it was deleted.
    pub fn apply(&mut self, resource: &str, object: &Object, deleted: bool) {
        match resource {
            "pods" => self.apply_pod(object, deleted),
            "nodes" => self.apply_node(object, deleted),
            "namespaces" => {
                if self.namespaces.apply(object, deleted) {
                    self.events.insert(ClusterEvent::Namespace);
                }
            }
            _ if DeviceInventory::RESOURCES.contains(&resource) => {
                self.apply_device_object(resource, object, deleted)
            }
            _ => self.events.extend(self.storage.apply(resource, object, deleted)),
        }
    }

    /// What has changed since the last call, through objects or decisions.
    pub fn take_events(&mut self) -> BTreeSet<ClusterEvent> {
        std::mem::take(&mut self.events)
    }

    fn apply_node(&mut self, object: &Object, deleted: bool) {
        let mut node = NodeInfo::from_node(object);
        let (index, pods) = match self.nodes.binary_search_by(|known| known.name.cmp(&node.name)) {
            Ok(index) if !deleted && self.nodes[index].has_properties_of(&node) => return,
            Ok(index) => {
                let old = self.nodes.remove(index);
                old.pods.iter().for_each(|pod| self.zone_counts.adjust(pod, &old, -1));
                self.spread_counts.adjust_node(&old, -1);
                (index, old.pods)
            }
            Err(index) => (index, self.orphans.remove(&node.name).unwrap_or_default()),
        };
        self.events.extend([ClusterEvent::AnyNode, ClusterEvent::Node(node.name.clone())]);
        if !deleted {
            for pod in &pods {
                node.add(pod);
                self.zone_counts.adjust(pod, &node, 1);
            }
            self.spread_counts.adjust_node(&node, 1);
            self.nodes.insert(index, node);
        } else if !pods.is_empty() {
            self.orphans.insert(node.name, pods);
        }
    }

    fn apply_device_object(&mut self, resource: &str, object: &Object, deleted: bool) {
        self.devices.apply(resource, object, deleted);
        if resource == DEVICE_CLAIMS {
            self.report(ClusterEvent::DeviceClaim(NamespacedName::new(object.namespace(), object.name())));
        }
        // A claim that keeps its devices frees none.
        if deleted || !resource_claim::status::ALLOCATION.is_set(object) {
            self.report(ClusterEvent::Devices);
        }
    }

    fn apply_pod(&mut self, object: &Object, deleted: bool) {
        let key = NamespacedName::new(object.namespace(), object.name());
        if !deleted
            && !is_terminal(object)
            && let Some(node) = node_name(object)
        {
            return self.replace(node, Arc::new(PodInfo::from_object(object).into_bound()));
        }
        let keeps_room = |placed: &PlacedPod| placed.pod.uid == object.uid() && is_pending(object);
        if deleted || !self.pods.get(&key).is_some_and(keeps_room) {
            self.release(&key);
        }
    }

    /// Puts a pod on a node in place of its earlier version, and reports what that changes for others.
    pub(crate) fn replace(&mut self, node: &str, pod: Arc<PodInfo>) {
        let key = pod.key();
        let is_same = |placed: &PlacedPod| placed.node == node && placed.pod.takes_same_room(&pod);
        if !self.pods.get(&key).is_some_and(is_same) {
            self.release(&key);
            self.report_placed(&pod);
            self.place(node, pod);
        }
    }

    /// Takes a pod off its node, and reports the free room.
    pub(crate) fn release(&mut self, key: &NamespacedName) {
        if self.unplace(key).is_some() {
            self.report(ClusterEvent::PodLeft);
        }
    }

    pub(crate) fn report(&mut self, event: ClusterEvent) {
        self.events.insert(event);
    }

    pub(crate) fn report_placed(&mut self, pod: &PodInfo) {
        let labels = pod.labels.iter().map(|(key, value)| Some((key.clone(), value.clone())));
        self.events.extend(labels.chain([None]).map(ClusterEvent::PodPlaced));
    }

    /// Puts a pod that has no place on a node.
    pub(crate) fn place(&mut self, node: &str, pod: Arc<PodInfo>) {
        match self.node_index(node) {
            Some(index) => {
                self.nodes[index].add(&pod);
                self.zone_counts.adjust(&pod, &self.nodes[index], 1);
                self.spread_counts.adjust_pod(&pod, &self.nodes[index], 1);
            }
            None => self.orphans.entry(node.to_owned()).or_default().push(pod.clone()),
        }
        self.pods.insert(node, pod);
    }

    /// Takes a pod off its node. Returns the node's name.
    pub(crate) fn unplace(&mut self, key: &NamespacedName) -> Option<String> {
        let placed = self.pods.remove(key)?;
        let is_it = |other: &PodInfo| std::ptr::eq(other, placed.pod.as_ref());
        if let Some(index) = self.node_index(&placed.node) {
            self.zone_counts.adjust(&placed.pod, &self.nodes[index], -1);
            self.spread_counts.adjust_pod(&placed.pod, &self.nodes[index], -1);
            self.nodes[index] = self.nodes[index].without_pods(is_it);
        } else if let Some(mut pods) = self.orphans.remove(&placed.node) {
            pods.retain(|other| !is_it(other));
            self.orphans.extend((!pods.is_empty()).then(|| (placed.node.clone(), pods)));
        }
        Some(placed.node.clone())
    }

    pub(crate) fn node_index(&self, name: &str) -> Option<usize> {
        self.nodes.binary_search_by(|node| node.name.as_str().cmp(name)).ok()
    }

    /// The pods that any of the lookups finds, each once and with its node. May include other pods.
    pub(crate) fn find_pods<'a>(
        &self,
        lookups: impl IntoIterator<Item = PodLookup<'a>>,
    ) -> Vec<(&PodInfo, &NodeInfo)> {
        let placed = self.pods.find(lookups).into_iter();
        #[cfg(test)]
        crate::tests::count_visits(placed.len());
        placed.filter_map(|it| Some((it.pod.as_ref(), &self.nodes[self.node_index(&it.node)?]))).collect()
    }
}

#[cfg(test)]
mod tests;
