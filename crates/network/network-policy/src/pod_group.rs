//! The pods that a selector or a port's name stands for. Rules that say the same share one group.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use xebec_apimachinery::selector::LabelSelector;

use crate::identity::{LabelSet, PodIdentity, PortName};

/// Says which pods belong to a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodGroup(Arc<GroupSelector>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum GroupSelector {
    InNamespace {
        namespace: String,
        pods: LabelSelector,
    },
    AcrossNamespaces {
        namespaces: LabelSelector,
        pods: LabelSelector,
    },
    /// The pods that declare a port of this name.
    WithPort(PortName),
    /// The nodes with these labels, which a ClusterNetworkPolicy may name as peers.
    Nodes(LabelSelector),
}

impl PodGroup {
    pub(crate) fn new(membership: GroupSelector) -> Self {
        Self(Arc::new(membership))
    }

    /// The selector of a group whose members are nodes.
    pub(crate) fn node_selector(&self) -> Option<&LabelSelector> {
        match &*self.0 {
            GroupSelector::Nodes(selector) => Some(selector),
            _ => None,
        }
    }

    /// Whether its members are ports of pods. Otherwise their port is 0.
    #[must_use]
    pub fn has_ports(&self) -> bool {
        matches!(*self.0, GroupSelector::WithPort(_))
    }

    /// Whether pods of a namespace can be members. No selector matches a namespace whose labels are not known
    /// yet.
    pub(crate) fn covers_namespace(&self, name: &str, labels: Option<&LabelSet>) -> bool {
        match &*self.0 {
            GroupSelector::InNamespace { namespace, .. } => namespace == name,
            GroupSelector::AcrossNamespaces { namespaces, .. } => {
                labels.is_some_and(|it| it.satisfy(namespaces))
            }
            GroupSelector::WithPort(_) => true,
            GroupSelector::Nodes(_) => false,
        }
    }

    /// What a pod of a covered namespace adds to the group. Of ports with one name, the first counts, as for a Service.
    pub(crate) fn member(&self, address: IpAddr, pod: &PodIdentity) -> Option<SocketAddr> {
        let port = match &*self.0 {
            GroupSelector::InNamespace { pods, .. } | GroupSelector::AcrossNamespaces { pods, .. } => {
                pod.labels.satisfy(pods).then_some(0)
            }
            GroupSelector::Nodes(_) => None,
            GroupSelector::WithPort(wanted) => {
                pod.ports.iter().find(|(name, _)| name == wanted).map(|(_, port)| *port)
            }
        };
        Some(SocketAddr::new(address, port?))
    }
}
