//! Records a grant in the status of a Service, and removes it. What others wrote there stays.

use std::collections::BTreeSet;
use std::net::IpAddr;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::ConditionStatus::True;
use xebec_model::well_known::LOAD_BALANCER_PORTS_ERROR;
use xebec_model::{condition, endpoint, endpoint_slice, service};
use xebec_service_routes::load_balancer::{ADDRESS_FROM_POOL, SERVED_BY_NODES, has_foreign_addresses};

use super::port_grants::PortGrant;
use super::{PORT_CONFLICT, has_local_policy};
use crate::conditions::{self, NewCondition};
use crate::network::edge_nodes::{EdgeNode, port_status};
use crate::view::ClusterView;

const ASSIGNED: &str = "Assigned";
/// The limit for addresses times ports in a status. Nodes that it leaves out answer all the same.
const MAX_STATUS_PORTS: usize = 1024;

/// Whether the status has anything that this controller wrote.
pub(super) fn is_written(service: &Object) -> bool {
    condition::find(service, SERVED_BY_NODES).is_some()
        || has_conflict(service)
        || condition::is_true(service, ADDRESS_FROM_POOL)
}

fn has_conflict(service: &Object) -> bool {
    conditions::reason(service, LOAD_BALANCER_PORTS_ERROR) == PORT_CONFLICT
}

/// The Service without what this controller wrote.
pub(super) fn without_grant(service: &Object) -> Object {
    let mut new = service.clone();
    if !has_foreign_addresses(service) || condition::is_true(service, ADDRESS_FROM_POOL) {
        service::status::load_balancer::INGRESS.remove(&mut new);
    }
    if has_conflict(service) {
        conditions::remove(&mut new, LOAD_BALANCER_PORTS_ERROR);
    }
    conditions::remove(&mut new, SERVED_BY_NODES);
    conditions::remove(&mut new, ADDRESS_FROM_POOL);
    new
}

pub(super) fn with_pool_addresses(service: &Object, addresses: &[IpAddr], now: Timestamp) -> Object {
    let mut new =
        if condition::is_true(service, ADDRESS_FROM_POOL) { service.clone() } else { without_grant(service) };
    service::status::load_balancer::INGRESS.set(
        &mut new,
        Vec::from_iter(addresses.iter().map(|address| json!({"ip": address, "ipMode": "VIP"}))),
    );
    let message = "a node in its network announces it while the Service has a ready pod".to_owned();
    conditions::replace(
        &mut new,
        &NewCondition { kind: ADDRESS_FROM_POOL, status: True, reason: ASSIGNED, message },
        now,
    );
    new
}

/// The Service with the addresses, the ports and the conflict of a grant.
pub(super) fn with_grant(
    view: &dyn ClusterView,
    service: &Object,
    grant: &PortGrant<'_>,
    now: Timestamp,
) -> Object {
    let mut new = service.clone();
    let addresses = published_addresses(view, service, grant);
    let ports: Vec<Value> = grant.ports.iter().map(port_status).collect();
    let entries = addresses.iter().map(|address| json!({"ip": address, "ipMode": "VIP", "ports": ports}));
    service::status::load_balancer::INGRESS.set_or_omit(&mut new, entries.collect::<Vec<_>>());
    let mut set_condition = |kind, reason, message| match message {
        Some(message) => {
            conditions::replace(&mut new, &NewCondition { kind, status: True, reason, message }, now)
        }
        None if conditions::reason(service, kind) == reason => conditions::remove(&mut new, kind),
        None => {}
    };
    let served = (!addresses.is_empty()).then(|| format!("the nodes answer at {}", addresses.join(", ")));
    set_condition(ADDRESS_FROM_POOL, ASSIGNED, None);
    set_condition(SERVED_BY_NODES, "PortsGranted", served);
    set_condition(LOAD_BALANCER_PORTS_ERROR, PORT_CONFLICT, grant.conflict.clone());
    new
}

fn published_addresses(view: &dyn ClusterView, service: &Object, grant: &PortGrant<'_>) -> Vec<String> {
    if grant.ports.is_empty() {
        return Vec::new();
    }
    let mut nodes = grant.nodes.clone();
    prefer(&mut nodes, |node| node.ready);
    if has_local_policy(service) {
        let slices = view.slices_for_service(service.namespace(), service.name());
        let endpoints = slices.iter().flat_map(|slice| endpoint_slice::ENDPOINTS.get(slice));
        let ready = endpoints.filter(|entry| endpoint::conditions::READY.get(entry));
        let names: BTreeSet<&str> = ready.map(|entry| endpoint::NODE_NAME.get(entry)).collect();
        prefer(&mut nodes, |node| names.contains(node.name.as_str()));
    }
    nodes.truncate(MAX_STATUS_PORTS.div_ceil(grant.ports.len()));
    nodes.iter().map(|node| node.published.to_string()).collect()
}

/// Keeps the nodes that answer, or all if none does: the entries also record the granted ports,
/// which a Service must not lose in an outage.
fn prefer(nodes: &mut Vec<&EdgeNode<'_>>, answers: impl Fn(&EdgeNode<'_>) -> bool) {
    if nodes.iter().any(|node| answers(node)) {
        nodes.retain(|node| answers(node));
    }
}
