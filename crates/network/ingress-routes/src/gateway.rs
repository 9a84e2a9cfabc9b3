//! Compiles the Gateway API into routes and statuses.
//!
//! ```text
//! GatewayObjects ─► listeners ─► routes attach ─► CompiledGateways ─┬─► IngressTable   in the ingress pods
//!                                                                   └─► statuses       in the leader
//! ```
//!
//! Both run the same compiler, so a status says what is served, and a route never waits for the leader. Only the
//! leader decides which port of the ingress pods stands for a port of a Gateway ([`PodPorts`]).
//!
//! An invalid listener or rule still matches its requests, and refuses them. Otherwise a wider one would serve them.

mod attachment;
mod backend_policies;
mod compiler;
mod filters;
mod host_map;
mod listeners;
mod namespace_usage;
mod parents;
mod pod_ports;
mod port_routes;
mod references;
mod report;
mod route_match;
mod rule_compiler;
mod served_routes;
mod spec;
mod status;

pub use compiler::{CompiledGateways, GatewayObjects, GatewayRoutes};
pub(crate) use parents::admitting_namespace;
pub(crate) use pod_ports::digest;
pub use pod_ports::{
    BUNDLE_KEY, HTTP_POD_PORT, HTTPS_POD_PORT, PORTS_CONFIG_MAP, PORTS_KEY, PodPorts, PortMapping,
    RESOURCES_KEY, SERVICE_PREFIX, bundle_copy_name, gateway_service_name, is_shared_port,
};
pub use port_routes::{
    Arrival, ClientValidation, GatewayPort, ListenerProtocol, ListenerRoutes, PortProtocol,
};
pub use references::{GatewayProblem, ReferenceLookup};
pub use report::{GatewayExposure, abandoned_status, class_status, orphaned_set_status};
pub use route_match::WeightedBackends;
pub use served_routes::{RouteContext, ServedRoutes, WideChange};
pub(crate) use spec::NamedHost;
pub use spec::{GATEWAY_CONTROLLER, GatewayKind, GatewayResource, GatewaySpec};
pub use status::GatewayStatus;

#[cfg(test)]
mod tests;
