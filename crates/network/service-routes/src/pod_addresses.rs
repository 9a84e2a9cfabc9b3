//! Tells the proxy and DNS which namespace a client belongs to, so that all pods of a tenant count together.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::pod;

/// The namespace of each pod, by its addresses.
pub type NamespacesByAddress = BTreeMap<IpAddr, Arc<str>>;

/// All that the proxy and DNS know of a pod.
#[derive(Debug, PartialEq, Eq)]
pub struct PodAddresses {
    namespace: Arc<str>,
    /// Empty for a pod that has ended, or that uses its host's network.
    addresses: Vec<IpAddr>,
}

impl PodAddresses {
    /// The paths of the fields that [`Self::from_object`] reads.
    #[must_use]
    pub fn fields() -> Vec<String> {
        vec![
            pod::spec::HOST_NETWORK.to_string(),
            pod::status::PHASE.to_string(),
            pod::status::POD_IP.to_string(),
            pod::status::POD_IPS.to_string(),
        ]
    }

    /// Reads a pod.
    #[must_use]
    pub fn from_object(pod: &Object) -> Self {
        let has_address = !pod::is_terminal(pod) && !pod::is_host_network(pod);
        Self {
            namespace: pod.namespace().into(),
            addresses: if has_address { pod::addresses(pod).collect() } else { Vec::new() },
        }
    }

    /// Indexes pods by their addresses.
    #[must_use]
    pub fn index(pods: &[Arc<Self>]) -> NamespacesByAddress {
        pods.iter()
            .flat_map(|pod| pod.addresses.iter().map(|address| (*address, pod.namespace.clone())))
            .collect()
    }
}
