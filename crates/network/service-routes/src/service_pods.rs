//! What a Service's slices say of its pods, whatever the port: which are deleted, which are here, and which this node should prefer.

use std::collections::BTreeSet;
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_model::{Endpoint, endpoint, endpoint_slice, for_node, for_zone};

use crate::endpoints::is_ready;
use crate::proxy_node::ProxyNode;

/// The label of a Node with its zone.
pub const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

pub(crate) struct ServicePods<'a>(pub(crate) &'a [&'a Object]);

impl ServicePods<'_> {
    pub(crate) fn terminating(&self) -> BTreeSet<IpAddr> {
        addresses(self.all().filter(|it| endpoint::conditions::TERMINATING.get(it)))
    }

    pub(crate) fn count_ready_on(&self, node: &str) -> usize {
        addresses(self.ready().filter(|it| endpoint::NODE_NAME.get(it) == node)).len()
    }

    /// The pods whose hints name the node, or else its zone. Hints count only if every ready pod has them. Empty without a preference.
    pub(crate) fn preferred_by(&self, node: &ProxyNode) -> BTreeSet<IpAddr> {
        let nodes = endpoint::hints::FOR_NODES;
        let zones = endpoint::hints::FOR_ZONES;
        let mut preferred = BTreeSet::new();
        if self.ready().all(|it| !nodes.get(it).is_empty()) {
            preferred = addresses(
                self.ready().filter(|it| nodes.get(it).any(|hint| for_node::NAME.get(hint) == node.name)),
            );
        }
        if preferred.is_empty() && self.ready().all(|it| !zones.get(it).is_empty()) {
            preferred = addresses(
                self.ready().filter(|it| zones.get(it).any(|hint| for_zone::NAME.get(hint) == node.zone)),
            );
        }
        preferred
    }

    fn all(&self) -> impl Iterator<Item = &Endpoint> {
        self.0.iter().flat_map(|slice| endpoint_slice::ENDPOINTS.get(slice))
    }

    fn ready(&self) -> impl Iterator<Item = &Endpoint> {
        self.all().filter(|it| is_ready(endpoint::CONDITIONS.get(it)))
    }
}

fn addresses<'a>(endpoints: impl Iterator<Item = &'a Endpoint>) -> BTreeSet<IpAddr> {
    endpoints.filter_map(|it| endpoint::ADDRESSES.get(it).next()?.parse().ok()).collect()
}
