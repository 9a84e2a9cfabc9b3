//! A node as the scheduler sees it.

use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::host_port::HostPort;
use xebec_model::resources::Resources;
use xebec_model::taint::{Taint, taints};
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{node, object};
use xebec_volume_records::replicated::ReplicationSupport;
use xebec_volume_rules::disk_room::room_bytes;

use crate::pod_info::PodInfo;

/// A node and the resources that its pods use.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeInfo {
    pub(crate) name: String,
    pub(crate) labels: BTreeMap<String, String>,
    /// The label `topology.kubernetes.io/zone`.
    pub(crate) zone: String,
    /// Whether the agent can hold volumes of the `local-path` provisioner.
    pub(crate) has_local_path: bool,
    /// The size that its local-disk volumes may have together. `None` if it can have none.
    pub(crate) disk_room_bytes: Option<i128>,
    pub(crate) replication: ReplicationSupport,
    pub(crate) taints: Vec<Taint>,
    pub(crate) unschedulable: bool,
    pub(crate) allocatable: Resources,
    pub(crate) requested: Resources,
    /// As `requested`, with defaults for pods without requests, so that such pods do not all land
    /// on one node.
    pub(crate) estimated: EstimatedRequests,
    pub(crate) ports: Vec<HostPort>,
    /// The number of pods by the uid of their controller.
    pub(crate) pods_per_owner: BTreeMap<String, i128>,
    /// The pods on this node.
    pub(crate) pods: Vec<Arc<PodInfo>>,
    /// The lowest priority of `pods`.
    lowest_priority: Option<i64>,
}

/// The requests that a pod without any is counted with, as in Kubernetes.
const DEFAULT_CPU_MILLIS: i128 = 100;
const DEFAULT_MEMORY_BYTES: i128 = 200 * 1024 * 1024;

impl NodeInfo {
    /// Creates a node without pods.
    pub(crate) fn from_node(node: &Object) -> Self {
        Self {
            name: node.name().to_owned(),
            labels: node.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            zone: object::metadata::LABELS.get(node).text("topology.kubernetes.io/zone").to_owned(),
            has_local_path: node.annotation(LOCAL_PATH_ROOT).is_some(),
            disk_room_bytes: room_bytes(node),
            replication: ReplicationSupport::from_node(node),
            taints: taints(node),
            unschedulable: node::spec::UNSCHEDULABLE.get(node),
            allocatable: Resources::from_quantities(node::status::ALLOCATABLE.get(node)),
            ..Self::default()
        }
    }

    /// Whether another version of the node is the same, apart from its pods.
    pub(crate) fn has_properties_of(&self, other: &Self) -> bool {
        (&self.labels, &self.taints, &self.allocatable) == (&other.labels, &other.taints, &other.allocatable)
            && (self.unschedulable, self.has_local_path) == (other.unschedulable, other.has_local_path)
            && self.disk_room_bytes == other.disk_room_bytes
            && self.replication == other.replication
    }

    pub(crate) fn pod_count(&self) -> i128 {
        self.pods.len() as i128
    }

    /// Adds a pod to the node.
    pub(crate) fn add(&mut self, pod: &Arc<PodInfo>) {
        self.requested.add(&pod.requests);
        let estimate = estimate_requests(pod);
        self.estimated.cpu_millis += estimate.cpu_millis;
        self.estimated.memory_bytes += estimate.memory_bytes;
        self.ports.extend(pod.ports.iter().cloned());
        if !pod.owner_uid.is_empty() {
            *self.pods_per_owner.entry(pod.owner_uid.clone()).or_default() += 1;
        }
        self.lowest_priority = Some(self.lowest_priority.unwrap_or(i64::MAX).min(pod.priority));
        self.pods.push(pod.clone());
    }

    /// Adds a pod, unless the node with that pod fails a test. Returns whether it passed.
    pub(crate) fn add_if(&mut self, pod: &Arc<PodInfo>, test: impl FnOnce(&Self) -> bool) -> bool {
        let before = (self.requested.clone(), self.estimated, self.lowest_priority);
        self.add(pod);
        if test(self) {
            return true;
        }
        (self.requested, self.estimated, self.lowest_priority) = before;
        self.ports.truncate(self.ports.len() - pod.ports.len());
        if let Some(count) = self.pods_per_owner.get_mut(&pod.owner_uid) {
            *count -= 1;
        }
        self.pods.pop();
        false
    }

    pub(crate) fn has_pods_below(&self, priority: i64) -> bool {
        self.lowest_priority.is_some_and(|lowest| lowest < priority)
    }

    /// The node without some of its pods.
    pub(crate) fn without_pods(&self, is_removed: impl Fn(&PodInfo) -> bool) -> Self {
        // Every field is named, so that a new property of the node cannot be lost here.
        let mut node = Self {
            name: self.name.clone(),
            labels: self.labels.clone(),
            zone: self.zone.clone(),
            has_local_path: self.has_local_path,
            disk_room_bytes: self.disk_room_bytes,
            replication: self.replication,
            taints: self.taints.clone(),
            unschedulable: self.unschedulable,
            allocatable: self.allocatable.clone(),
            requested: Resources::default(),
            estimated: EstimatedRequests::default(),
            ports: Vec::new(),
            pods_per_owner: BTreeMap::new(),
            pods: Vec::new(),
            lowest_priority: None,
        };
        self.pods.iter().filter(|pod| !is_removed(pod)).for_each(|pod| node.add(pod));
        node
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EstimatedRequests {
    pub(crate) cpu_millis: i128,
    pub(crate) memory_bytes: i128,
}

/// A pod's CPU and memory requests, with defaults for those that are missing.
pub(crate) fn estimate_requests(pod: &PodInfo) -> EstimatedRequests {
    let or_default = |requested: i128, default| if requested == 0 { default } else { requested };
    EstimatedRequests {
        cpu_millis: or_default(pod.requests.cpu_millis, DEFAULT_CPU_MILLIS),
        memory_bytes: or_default(pod.requests.memory_bytes, DEFAULT_MEMORY_BYTES),
    }
}
