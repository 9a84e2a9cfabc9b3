//! The relations by which controllers find objects without a scan. The driver indexes them.
//! [`crate::storage::storage_link`] has those of volumes and claims.

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::host_port::host_ports;
use xebec_model::pod::{device_claims, node_name};
use xebec_model::taint::{UNREACHABLE, taints};
use xebec_model::{LabelSelectorSpec, event, pod_disruption_budget as pdb, resource_slice};
use xebec_volume_records::replicated::is_replicated;

use crate::network::endpoint_slice::{has_automatic_hints, zone};
use crate::network::load_balancer::is_edge_service;
use crate::network::node_ipam::pod_cidrs;
use crate::network::route_budget;
use crate::nodes::{node_health, node_lifecycle};
use crate::owner::{controller_name, owner_selector};
use crate::resources::{
    DAEMON_SETS, DEPLOYMENTS, DISRUPTION_BUDGETS, ENDPOINT_SLICES, EVENTS, JOBS, NODES, PODS, REPLICA_SETS,
    REPLICATION_CONTROLLERS, RESOURCE_SLICES, SERVICES, STATEFUL_SETS, VOLUMES,
};
use crate::storage::has_claim_templates;
use crate::view::ClusterView;
use crate::workloads::daemon_set::target_node;
use crate::workloads::job::tracking::is_tracked;
use crate::workloads::replica_set::replica_counts::{ReplicaGroup, replica_link};
use crate::workloads::sleep::sleepers;
use crate::workloads::sole_writer;

/// A set of objects that have something in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectLink {
    /// The pods of the DaemonSet with this uid that run on this node or wait for it.
    DaemonPodsOfNode(String, String),
    /// These pods of a ReplicaSet or a ReplicationController.
    Replicas(Box<ReplicaGroup>),
    /// The active pods of this namespace that have no controller.
    PodsWithoutController(String),
    /// The pods on this node that have a host port.
    HostPortPodsOfNode(String),
    /// The pods that bring claims for volumes, or use claims for devices.
    PodsWithOwnClaims,
    /// The pods that a finalizer holds until their Job has counted them.
    TrackedPods,
    /// The Services that have or want a port or an address of the nodes.
    EdgeServices,
    /// The Services whose hints follow the CPUs of each zone.
    ServicesWithAutomaticHints,
    /// The objects of this resource and namespace whose selector first requires this `key=value`. With
    /// `""`, those whose selector requires no certain label.
    Selectors(String, String, String),
    /// The PodDisruptionBudgets of this namespace.
    BudgetsOfNamespace(String),
    /// The warning Events about the object with this uid.
    WarningsOfObject(String),
    /// The node with this name, if it is ready, evicts no pod, and has the taints and labels that it should.
    SettledNode(String),
    /// The nodes that are not ready.
    UnreadyNodes,
    /// The nodes with the taint `node.kubernetes.io/unreachable`.
    UnreachableNodes,
    /// The nodes that name their zone.
    NodesWithZone,
    /// The nodes that have no pod CIDR of this family.
    NodesWithoutPodCidr(IpFamily),
    /// The nodes that have this pod CIDR.
    NodesWithPodCidr(IpNet),
    /// The nodes that have a pod CIDR with this prefix length.
    NodesWithPrefixLength(u8),
    /// The ResourceSlices of this driver and pool.
    SlicesOfPool(String, String),
    /// The Services and EndpointSlices of this namespace whose routes round up to this power of two.
    RoutesOfNamespace(String, u32),
    /// The PersistentVolumes that have two copies.
    ReplicatedVolumes,
    /// The workloads of this namespace that may sleep, and whose template has this `key=value`.
    SleepersWithLabel(String, String),
    /// The workloads that are asleep.
    SleepingWorkloads,
    /// The active pods that are to start after a predecessor.
    HeldPods,
    /// Those of the workload with this namespace and this `KIND/NAME`.
    HeldPodsOfWorkload(String, String),
}

impl ObjectLink {
    /// The sets that an object belongs to.
    #[must_use]
    pub fn from_object(resource: &str, object: &Object) -> Vec<Self> {
        let by_selector = |selector: LabelSelector| selectors_link(resource, object, selector.exact().next());
        match resource {
            PODS => pod_links(object),
            NODES => node_links(object),
            VOLUMES if is_replicated(object) => vec![Self::ReplicatedVolumes],
            RESOURCE_SLICES => vec![pool_link(object)],
            SERVICES => {
                let edge = is_edge_service(object).then_some(Self::EdgeServices);
                let hinted = has_automatic_hints(object).then_some(Self::ServicesWithAutomaticHints);
                route_budget::size_link(resource, object).into_iter().chain(edge).chain(hinted).collect()
            }
            ENDPOINT_SLICES => route_budget::size_link(resource, object).into_iter().collect(),
            EVENTS if event::TYPE.get(object) != "Normal" => {
                vec![Self::WarningsOfObject(event::involved_object::UID.get(object).into())]
            }
            DISRUPTION_BUDGETS => {
                let selector = pdb::spec::SELECTOR.find(object).map(LabelSelectorSpec::parse);
                let in_namespace = Self::BudgetsOfNamespace(object.namespace().into());
                selector.map(by_selector).into_iter().chain([in_namespace]).collect()
            }
            DEPLOYMENTS | STATEFUL_SETS => {
                owner_selector(object).map(by_selector).into_iter().chain(sleepers::links(object)).collect()
            }
            DAEMON_SETS | JOBS | REPLICA_SETS | REPLICATION_CONTROLLERS => {
                owner_selector(object).map(by_selector).into_iter().collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Workloads or budgets of this resource, including at least all whose selector matches the object.
pub(crate) fn candidate_selectors(view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<Object> {
    let labels = object.labels().map(Some).chain([None]);
    labels.flat_map(|label| view.related(&selectors_link(resource, object, label))).collect()
}

/// Whether a node is a [`ObjectLink::SettledNode`]. Heartbeats and pods ask that far more often than nodes change.
pub(crate) fn is_settled_node(view: &dyn ClusterView, name: &str) -> bool {
    view.count_related(&ObjectLink::SettledNode(name.into())) > 0
}

/// The set of the slices in the same pool as this one.
pub(crate) fn pool_link(slice: &Object) -> ObjectLink {
    let driver = resource_slice::spec::DRIVER.get(slice);
    let pool = resource_slice::spec::pool::NAME.get(slice);
    ObjectLink::SlicesOfPool(driver.into(), pool.into())
}

fn selectors_link(resource: &str, object: &Object, label: Option<(&str, &str)>) -> ObjectLink {
    let label = label.map(|(key, value)| [key, value].join("=")).unwrap_or_default();
    ObjectLink::Selectors(resource.into(), object.namespace().into(), label)
}

fn pod_links(pod: &Object) -> Vec<ObjectLink> {
    let has_own_claims = has_claim_templates(pod) || device_claims(pod).next().is_some();
    let host_port_link = match node_name(pod) {
        Some(node) if !host_ports(pod).is_empty() => Some(ObjectLink::HostPortPodsOfNode(node.into())),
        _ => None,
    };
    let links = [
        daemon_pod_link(pod),
        replica_link(pod),
        host_port_link,
        has_own_claims.then_some(ObjectLink::PodsWithOwnClaims),
        is_tracked(pod).then_some(ObjectLink::TrackedPods),
    ];
    links.into_iter().flatten().chain(sole_writer::links(pod)).collect()
}

fn daemon_pod_link(pod: &Object) -> Option<ObjectLink> {
    controller_name(pod, "DaemonSet")?;
    Some(ObjectLink::DaemonPodsOfNode(pod.controller_uid()?.into(), target_node(pod)?))
}

fn node_links(node: &Object) -> Vec<ObjectLink> {
    let cidrs = pod_cidrs(node);
    let mut links = Vec::new();
    let is_unreachable = taints(node).iter().any(|taint| taint.key == UNREACHABLE);
    links.extend((!node_health::is_ready(node)).then_some(ObjectLink::UnreadyNodes));
    links.extend(node_lifecycle::is_settled(node).then(|| ObjectLink::SettledNode(node.name().into())));
    links.extend(is_unreachable.then_some(ObjectLink::UnreachableNodes));
    links.extend((!zone(node).is_empty()).then_some(ObjectLink::NodesWithZone));
    let missing =
        IpFamily::BOTH.into_iter().filter(|family| !cidrs.iter().any(|cidr| family.has(cidr.addr())));
    // An invalid CIDR cannot be changed.
    let is_invalid = cidrs.is_empty() && xebec_model::node::spec::POD_CIDR.non_empty(node).is_some();
    if !is_invalid {
        links.extend(missing.map(ObjectLink::NodesWithoutPodCidr));
    }
    for cidr in cidrs {
        links.push(ObjectLink::NodesWithPodCidr(cidr));
        links.push(ObjectLink::NodesWithPrefixLength(cidr.prefix_len()));
    }
    links
}
