//! Gives Services of type LoadBalancer an address of the pool, or else those of the nodes.
//!
//! All of them compete for the same ports, so a single key stands for all. A Service with a
//! `loadBalancerClass`, another proxy, or an address that somebody else wrote, belongs to another controller.

pub(crate) mod address_pool;
mod pool_grants;
mod port_grants;
mod service_status;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::is_ingress_service;
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::object::metadata;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{TrafficPolicy, service};
use xebec_service_routes::load_balancer::{
    claim_order, declared_ports, pool_addresses, wants_node_addresses,
};

use crate::controller::{Controller, ObjectKey};
use crate::network::edge_nodes::{EdgeNode, is_edge_change};
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::{ENDPOINT_SLICES, NODES, SERVICES};
use crate::view::ClusterView;
use pool_grants::{PoolGrants, describe_unmet_annotation, requested_address};
use port_grants::PortOwners;

const COMPONENT: &str = "service-controller";
/// The reason of events and conditions about a port that is taken.
pub(crate) const PORT_CONFLICT: &str = "PortConflict";
const ADDRESS_UNAVAILABLE: &str = "AddressUnavailable";
/// Masters and other Services take and release ports without an event for this controller.
const RESYNC_INTERVAL: Duration = Duration::from_secs(10);

/// The controller of load balancers.
pub(crate) struct LoadBalancer;

impl Controller for LoadBalancer {
    fn name(&self) -> &'static str {
        "load-balancer"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let is_relevant = match resource {
            NODES => is_edge_change(view, object),
            SERVICES => concerns_balancers(object),
            ENDPOINT_SLICES => view
                .get(SERVICES, object.namespace(), metadata::LABELS.get(object).text(SERVICE_NAME))
                .is_some_and(|service| has_local_policy(&service)),
            _ => false,
        };
        if is_relevant { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let services = view.related(&ObjectLink::EdgeServices);
        let is_on = !view.settings().disables(BuiltInPart::LoadBalancer);
        let (mut balanced, others): (Vec<&Object>, Vec<&Object>) = services.iter().partition(|service| {
            is_on && (wants_node_addresses(service) || !pool_addresses(service).is_empty())
        });
        for service in others.into_iter().filter(|service| service_status::is_written(service)) {
            plan.update_status(service, service_status::without_grant(service));
        }
        if balanced.is_empty() {
            return plan;
        }
        plan.requeue(RESYNC_INTERVAL);
        balanced.sort_by_key(|service| claim_order(service));
        let nodes = EdgeNode::list(view, &services);
        let mut owners = PortOwners::new(&services, &view.masters());
        let masters = view.masters().into_iter().filter_map(|master| master.parse::<SocketAddr>().ok());
        let hosts = nodes.iter().map(|node| node.address).chain(masters.map(|master| master.ip()));
        let mut pool =
            PoolGrants::new(view.settings().load_balancer_pool.clone().without(hosts), &services, &balanced);
        for service in balanced {
            let granted = pool.grant(service);
            if let Some(message) =
                granted.as_ref().ok().and_then(|it| describe_shortfall(service, it, &nodes))
            {
                plan.warn_once(view, COMPONENT, service, ADDRESS_UNAVAILABLE, message);
            }
            match granted {
                // It answers at the nodes' addresses without a grant.
                Ok(addresses) if addresses.is_empty() && is_ingress_service(service) => continue,
                Ok(addresses) if addresses.is_empty() => {}
                Ok(addresses) => {
                    plan.update_status(
                        service,
                        service_status::with_pool_addresses(service, &addresses, now),
                    );
                    continue;
                }
                Err(refusal) => {
                    plan.warn_once(view, COMPONENT, service, ADDRESS_UNAVAILABLE, refusal.to_string());
                    continue;
                }
            }
            let mut grant = owners.grant(service, &nodes);
            let requested = requested_address(service);
            if let Some(node) =
                grant.nodes.iter().find(|node| [node.address, node.published].map(Some).contains(&requested))
            {
                grant.nodes = vec![node];
            } else if let Some(text) = service::spec::LOAD_BALANCER_IP.non_empty(service) {
                let message = format!(
                    "spec.loadBalancerIP {text:?} has no effect: add it to cluster.load_balancer_pool"
                );
                plan.warn_once(view, COMPONENT, service, ADDRESS_UNAVAILABLE, message);
            }
            plan.update_status(service, service_status::with_grant(view, service, &grant, now));
            if let Some(message) = grant.conflict {
                plan.warn_once(view, COMPONENT, service, PORT_CONFLICT, message);
            }
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(SERVICES, "", "*")]
    }
}

/// Says why these addresses of the pool are not what the Service needs.
fn describe_shortfall(service: &Object, granted: &[IpAddr], nodes: &[EdgeNode<'_>]) -> Option<String> {
    if granted.is_empty() && is_ingress_service(service) {
        return Some(
            "the ingress gets no address of its own: add one to cluster.load_balancer_pool".to_owned(),
        );
    }
    let is_unannounced =
        |address: IpAddr| !nodes.is_empty() && !nodes.iter().any(|node| node.may_announce(address));
    if let Some(address) = granted.iter().find(|address| is_unannounced(**address)) {
        return Some(format!(
            "no node announces {address}, because none is in its network: route it to a node, or give the nodes addresses there"
        ));
    }
    describe_unmet_annotation(service, granted)
}

/// Whether a Service has or wants a port or an address of the nodes.
pub(crate) fn is_edge_service(service: &Object) -> bool {
    concerns_balancers(service)
        || !service::spec::EXTERNAL_IPS.get(service).is_empty()
        || declared_ports(service).any(|(_, node_port)| node_port.is_some())
}

fn concerns_balancers(service: &Object) -> bool {
    wants_node_addresses(service) || service_status::is_written(service) || is_ingress_service(service)
}

fn has_local_policy(service: &Object) -> bool {
    service::spec::EXTERNAL_TRAFFIC_POLICY.is(service, TrafficPolicy::Local)
}

#[cfg(test)]
mod tests;
