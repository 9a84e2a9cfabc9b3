//! The cluster state that controllers read, and the cluster's settings.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::ip::DualStackCidr;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::well_known::{
    DEFAULT_NODE_PORTS, DEFAULT_POD_CIDR, DEFAULT_SERVICE_CIDR, SYSTEM_IMAGE_PREFIX, SYSTEM_IMAGE_TAG,
};

use crate::AddressPool;
use crate::controller::ObjectKey;
use crate::object_link::ObjectLink;
use crate::storage::storage_link::StorageLink;
use crate::workloads::autoscaler::AutoscalerMemory;

/// Read access to the cluster for controllers. `resource` is a storage name such as `pods` or
/// `apps/deployments`. Returned objects have `metadata.resourceVersion` set. Only an Ingress is sure to have its
/// `managedFields`; a write without them keeps them.
pub trait ClusterView {
    /// Returns one object.
    fn get(&self, resource: &str, namespace: &str, name: &str) -> Option<Object>;

    /// An object as it was before the changes that [`crate::Controller::keys`] is called for. `None` if
    /// it is new.
    fn previous(&self, resource: &str, namespace: &str, name: &str) -> Option<Object>;

    /// All objects of a resource, in one namespace or in all, in key order. Decodes one at a time: together
    /// they take several times the memory that they take in the store.
    fn scan<'a>(
        &'a self,
        resource: &'a str,
        namespace: Option<&'a str>,
    ) -> Box<dyn Iterator<Item = Object> + 'a>;

    /// Like [`ClusterView::scan`], for a caller that needs all objects at once.
    fn list(&self, resource: &str, namespace: Option<&str>) -> Vec<Object> {
        self.scan(resource, namespace).collect()
    }

    /// The keys of all objects of a resource, in order. Decodes nothing.
    fn object_keys(&self, resource: &str) -> Vec<ObjectKey>;

    /// The names of all objects of a resource, in key order. Decodes nothing.
    fn names(&self, resource: &str) -> Vec<String>;

    /// The number of objects of a resource in a namespace. Decodes nothing.
    fn count_in_namespace(&self, resource: &str, namespace: &str) -> usize;

    /// The kinds of the cluster, including the custom ones.
    fn kinds(&self) -> Arc<KindRegistry>;

    /// The violations of a stored CustomResourceDefinition. The view has them so that an edit to a rule of validation
    /// does not rebuild the controllers.
    fn validate_definition(&self, definition: &Object) -> Vec<FieldError>;

    /// What aggregated APIs still have in a terminating namespace, or `None` until they have answered.
    /// The first call makes the leader delete those objects, in the background.
    fn aggregated_content(&self, namespace: &Object) -> Option<RemainingContent>;

    /// What this leader has measured and remembered for each autoscaler.
    fn autoscalers(&self) -> &BTreeMap<ObjectKey, AutoscalerMemory>;

    /// All objects, of any resource, with an owner reference to this uid.
    fn owned_by(&self, uid: &str) -> Vec<Object>;

    /// The number of those objects. Decodes nothing.
    fn count_owned_by(&self, uid: &str) -> usize;

    /// All pods that are bound to a node, whether or not the node exists.
    fn pods_on(&self, node: &str) -> Vec<Object>;

    /// The names of the nodes that pods are bound to, whether or not they exist. Decodes nothing.
    fn nodes_with_pods(&self) -> Vec<String>;

    /// The number of terminated pods.
    fn count_terminated_pods(&self) -> usize;

    /// All terminated pods.
    fn terminated_pods(&self) -> Vec<Object>;

    /// All EndpointSlices, in any namespace, that contain the pod with this uid.
    fn slices_with_pod(&self, uid: &str) -> Vec<Object>;

    /// All EndpointSlices with the label of this Service.
    fn slices_for_service(&self, namespace: &str, service: &str) -> Vec<Object>;

    /// Services in a pod's namespace, including at least all that select the pod.
    fn candidate_services(&self, pod: &Object) -> Vec<Object>;

    /// Objects of a resource in a namespace, including at least those with an owner reference to
    /// `uid` and those that match the selector. Pods, ReplicaSets and ControllerRevisions are read
    /// from an index.
    fn candidate_dependents(
        &self,
        resource: &str,
        namespace: &str,
        uid: &str,
        selector: Option<&LabelSelector>,
    ) -> Vec<Object> {
        self.scan_dependents(resource, namespace, uid, selector).collect()
    }

    /// Like [`ClusterView::candidate_dependents`], but decodes one at a time.
    fn scan_dependents<'a>(
        &'a self,
        resource: &str,
        namespace: &'a str,
        uid: &str,
        selector: Option<&'a LabelSelector>,
    ) -> Box<dyn Iterator<Item = Object> + 'a>;

    /// The pods of a namespace that a selector matches, in key order. Decodes one at a time, as
    /// [`ClusterView::scan`] does.
    fn selected_pods<'a>(
        &'a self,
        namespace: &'a str,
        selector: &'a LabelSelector,
    ) -> Box<dyn Iterator<Item = Object> + 'a>;

    /// All objects with this link, in key order.
    fn linked(&self, link: &StorageLink) -> Vec<Object>;

    /// All objects in this set, in key order.
    fn related(&self, link: &ObjectLink) -> Vec<Object>;

    /// The number of objects in this set. Decodes nothing.
    fn count_related(&self, link: &ObjectLink) -> usize;

    /// When this leader received the last heartbeat of a node. `None` if there was none.
    fn last_seen(&self, node: &str) -> Option<Timestamp>;

    /// When this master's process started.
    fn running_since(&self) -> Timestamp;

    /// Since when this master has led and could hear heartbeats without a break. A node's silence
    /// before that time says nothing about the node.
    fn listening_since(&self) -> Timestamp;

    /// The cluster's settings.
    fn settings(&self) -> &ClusterSettings;

    /// Why the last plan for this key was rejected, if it was.
    fn last_rejection(&self, key: &ObjectKey) -> Option<String>;

    /// The addresses of the masters as `host:port`, one per master, in a stable order.
    fn masters(&self) -> Vec<String>;

    /// Those of the masters that are silent or cut off. The leader is never among them.
    fn unavailable_masters(&self) -> Vec<String>;
}

/// The cluster configuration that controllers need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSettings {
    /// The network that node pod CIDRs are taken from, such as `10.42.0.0/16`.
    pub pod_cidr: DualStackCidr,
    /// The network of ClusterIPs, such as `10.43.0.0/16`. Its first address belongs to
    /// `default/kubernetes`.
    pub service_cidr: DualStackCidr,
    /// The prefix length of a node's IPv4 pod CIDR.
    pub node_prefix: u8,
    /// The DNS domain, unless it is the default one.
    pub domain: Option<String>,
    /// The ports that Services may have as node ports.
    pub node_ports: RangeInclusive<u16>,
    /// The addresses for Services of type LoadBalancer.
    pub load_balancer_pool: AddressPool,
    /// The names and addresses that all masters answer to.
    pub api_names: Vec<String>,
    /// The time without heartbeat after which a node is not ready.
    pub node_timeout: Duration,
    /// The time without heartbeat after which a node's pods are replaced.
    pub eviction_timeout: Duration,
    /// The cluster's CA certificate in PEM. It is published in every namespace.
    pub ca_pem: String,
    /// The image of the system's pods, such as `xebec.local/system:0.1.0`.
    pub system_image: String,
    /// The parts that `cluster.disable` names.
    pub disabled_parts: Vec<BuiltInPart>,
}

impl ClusterSettings {
    /// The prefix length of a node's IPv6 pod CIDR.
    pub const IPV6_NODE_PREFIX: u8 = 64;

    pub(crate) fn disables(&self, part: BuiltInPart) -> bool {
        self.disabled_parts.contains(&part)
    }
}

impl Default for ClusterSettings {
    fn default() -> Self {
        Self {
            pod_cidr: DEFAULT_POD_CIDR,
            service_cidr: DEFAULT_SERVICE_CIDR,
            node_prefix: 24,
            domain: None,
            node_ports: DEFAULT_NODE_PORTS,
            load_balancer_pool: AddressPool::default(),
            api_names: Vec::new(),
            node_timeout: Duration::from_secs(5),
            eviction_timeout: Duration::from_secs(10),
            ca_pem: String::new(),
            disabled_parts: Vec::new(),
            system_image: format!("{SYSTEM_IMAGE_PREFIX}{SYSTEM_IMAGE_TAG}"),
        }
    }
}
