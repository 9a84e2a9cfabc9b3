//! The watches that the routes are built from.

use std::sync::Arc;

use xebec_client::{Cache, CacheGroup, CacheSelection, Client};
use xebec_model::well_known::{HEADLESS_SERVICE, SERVICE_PROXY_NAME};
use xebec_service_routes::trimming::{trim_service, trim_slice};
use xebec_service_routes::{NodeNetwork, ProxyNode, RouteCompiler, ServicePort};

use crate::connection_counts::ConnectionCounts;
use crate::tenants::TenantDirectory;

/// The caches of Services, EndpointSlices and Nodes.
pub(crate) struct RouteSource {
    pub(crate) client: Client,
    pub(crate) services: Arc<Cache>,
    pub(crate) slices: Arc<Cache>,
    pub(crate) nodes: Arc<Cache<NodeNetwork>>,
    pub(crate) group: CacheGroup,
    /// Not in the group, because a change of a pod changes no route.
    pub(crate) tenants: TenantDirectory,
    /// Kept here, so that they outlast the engines.
    pub(crate) counts: ConnectionCounts,
    ipv4_compiler: RouteCompiler,
    ipv6_compiler: RouteCompiler,
}

impl RouteSource {
    pub(crate) fn start(client: &Client, mut group: CacheGroup) -> Self {
        let without = |label, resource: (&'static str, &'static str)| CacheSelection {
            label_selector: format!("!{label}"),
            ..CacheSelection::all(resource)
        };
        let services = without(SERVICE_PROXY_NAME, ("", "services"));
        let slices = without(HEADLESS_SERVICE, ("discovery.k8s.io", "endpointslices"));
        let nodes = CacheSelection::all(("", "nodes")).with_fields(&NodeNetwork::FIELDS);
        Self {
            client: client.clone(),
            services: group.start_with(client, services, trim_service),
            slices: group.start_with(client, slices, trim_slice),
            nodes: group.start_with(client, nodes, |node| NodeNetwork::from_node(&node)),
            group,
            tenants: TenantDirectory::default(),
            counts: ConnectionCounts::default(),
            ipv4_compiler: RouteCompiler::default(),
            ipv6_compiler: RouteCompiler::default(),
        }
    }

    pub(crate) fn compile(&mut self, node: &ProxyNode) -> Vec<Arc<ServicePort>> {
        let compiler = node.family.pick(&mut self.ipv4_compiler, &mut self.ipv6_compiler);
        compiler.compile(self.services.list(), self.slices.list(), node)
    }
}
