//! The pods that a selector or a port's name stands for. Rules that say the same share one group.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use xebec_api::selector::LabelSelector;

use super::identity::{Labels, PodIdentity, PortName};

/// Says which pods belong to a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodGroup(Arc<Membership>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Membership {
    InNamespace { namespace: String, pods: LabelSelector },
    AcrossNamespaces { namespaces: LabelSelector, pods: LabelSelector },
    WithPort(PortName),
}

impl PodGroup {
    pub(super) fn new(membership: Membership) -> Self {
        Self(Arc::new(membership))
    }

    /// Whether its members are ports of pods. Otherwise their port is 0.
    #[must_use]
    pub fn has_ports(&self) -> bool {
        matches!(*self.0, Membership::WithPort(_))
    }

    /// No selector matches a namespace whose labels are not known yet.
    pub(super) fn covers_namespace(&self, name: &str, labels: Option<&Labels>) -> bool {
        match &*self.0 {
            Membership::InNamespace { namespace, .. } => namespace == name,
            Membership::AcrossNamespaces { namespaces, .. } => {
                labels.is_some_and(|it| it.satisfy(namespaces))
            }
            Membership::WithPort(_) => true,
        }
    }

    /// What a pod of a covered namespace adds to the group. Of ports with one name, the first counts, as for a Service.
    pub(super) fn member(&self, address: Ipv4Addr, pod: &PodIdentity) -> Option<SocketAddrV4> {
        let port = match &*self.0 {
            Membership::InNamespace { pods, .. } | Membership::AcrossNamespaces { pods, .. } => {
                pod.labels.satisfy(pods).then_some(0)
            }
            Membership::WithPort(wanted) => {
                pod.ports.iter().find(|(name, _)| name == wanted).map(|(_, port)| *port)
            }
        };
        Some(SocketAddrV4::new(address, port?))
    }
}
