//! What policies know of a pod and of a namespace. Every node may read this much of all of them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::object::metadata;
use xebec_model::{container, container_port, pod};
use xebec_service_routes::NodeNetwork;

use crate::network_policy::protocol_number;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LabelSet(BTreeMap<Box<str>, Box<str>>);

impl LabelSet {
    fn from_object(object: &Object) -> Self {
        Self(object.labels().map(|(key, value)| (key.into(), value.into())).collect())
    }

    pub(crate) fn satisfy(&self, selector: &LabelSelector) -> bool {
        selector.matches_lookup(|key| self.0.get(key).map(Box::as_ref))
    }
}

/// A port's protocol number and name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PortName {
    pub(crate) protocol: u8,
    pub(crate) name: String,
}

/// A pod as policies see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodIdentity {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) created_at: String,
    pub(crate) labels: LabelSet,
    pub(crate) ports: Vec<(PortName, u16)>,
    /// The addresses in its status. Empty for a pod that has ended, or that uses its host's network.
    addresses: Vec<IpAddr>,
}

impl PodIdentity {
    /// The paths of the fields that [`Self::from_object`] reads.
    #[must_use]
    pub fn fields() -> Vec<String> {
        let whole = [
            metadata::CREATION_TIMESTAMP.untyped(),
            metadata::LABELS.untyped(),
            pod::spec::HOST_NETWORK.untyped(),
            pod::status::PHASE.untyped(),
            pod::status::POD_IP.untyped(),
            pod::status::POD_IPS.untyped(),
        ];
        let ports = [pod::spec::CONTAINERS, pod::spec::INIT_CONTAINERS]
            .map(|list| format!("{list}.{}", container::PORTS));
        let sidecars = format!("{}.{}", pod::spec::INIT_CONTAINERS, container::RESTART_POLICY);
        whole.iter().map(ToString::to_string).chain(ports).chain([sidecars]).collect()
    }

    /// Reads a pod.
    #[must_use]
    pub fn from_object(pod: &Object) -> Self {
        let ports =
            pod::long_running_containers(pod).flat_map(|it| container::PORTS.get(it)).filter_map(|port| {
                let protocol = protocol_number(container_port::PROTOCOL.text(port))?;
                let name = PortName { protocol, name: container_port::NAME.non_empty(port)?.to_owned() };
                Some((name, container_port::CONTAINER_PORT.get(port).try_into().ok()?))
            });
        let has_address = !pod::is_terminal(pod) && !pod::is_host_network(pod);
        Self {
            created_at: metadata::CREATION_TIMESTAMP.text(pod).to_owned(),
            labels: LabelSet::from_object(pod),
            ports: ports.collect(),
            addresses: if has_address { pod::addresses(pod).collect() } else { Vec::new() },
            ..Self::from_name(pod.namespace(), pod.name())
        }
    }

    /// Its address of one family, by its status.
    #[must_use]
    pub fn address(&self, family: IpFamily) -> Option<IpAddr> {
        self.addresses.iter().copied().find(|address| family.has(*address))
    }

    /// A pod whose object is not known. It has no labels.
    #[must_use]
    pub fn from_name(namespace: &str, name: &str) -> Self {
        Self { namespace: namespace.to_owned(), name: name.to_owned(), ..Self::default() }
    }
}

/// A namespace as policies see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamespaceIdentity {
    pub(crate) name: String,
    pub(crate) labels: LabelSet,
}

impl NamespaceIdentity {
    /// The paths of the fields that [`Self::from_object`] reads.
    #[must_use]
    pub fn fields() -> Vec<String> {
        vec![metadata::LABELS.to_string()]
    }

    /// Reads a namespace.
    #[must_use]
    pub fn from_object(namespace: &Object) -> Self {
        Self { name: namespace.name().to_owned(), labels: LabelSet::from_object(namespace) }
    }
}

/// A node as ClusterNetworkPolicies see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    pub(crate) labels: LabelSet,
    pub(crate) addresses: Vec<IpAddr>,
}

impl NodeIdentity {
    /// Reads a Node with the [fields](NodeNetwork::FIELDS) that proxies read. Its addresses include the first one of
    /// each pod range, which the node has in the tunnel.
    #[must_use]
    pub fn from_object(node: &Object) -> Self {
        let NodeNetwork { addresses, pod_ranges, .. } = NodeNetwork::from_node(node);
        Self {
            labels: LabelSet::from_object(node),
            addresses: addresses.into_iter().chain(pod_ranges.iter().map(|range| range.network())).collect(),
        }
    }
}
