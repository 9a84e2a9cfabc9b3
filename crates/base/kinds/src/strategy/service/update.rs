//! Preserves the allocated addresses and node ports of a Service when an update omits them.

use std::collections::{HashMap, HashSet};

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::field::{Field, Json};
use xebec_model::service::spec;
use xebec_model::{ServicePort, ServiceType, service_port};

use super::{has_node_ports, is_external_name, is_externally_accessible};
use crate::strategy::defaults::keep_if_omitted;

/// The addresses of a Service, and the fields that describe them.
const ADDRESS_FIELDS: [Field<Object, Json>; 4] = [
    spec::CLUSTER_IP.untyped(),
    spec::CLUSTER_IPS.untyped(),
    spec::IP_FAMILIES.untyped(),
    spec::IP_FAMILY_POLICY.untyped(),
];

/// Restores allocated fields that the update omits, and removes those that the new type does not have.
pub(super) fn restore_omitted_fields(new: &mut Object, old: &Object) {
    if is_externally_accessible(old) && !is_externally_accessible(new) {
        spec::EXTERNAL_TRAFFIC_POLICY.remove(new);
    }
    let is_load_balancer = spec::TYPE.is(new, ServiceType::LoadBalancer);
    if spec::TYPE.is(old, ServiceType::LoadBalancer) && !is_load_balancer {
        drop_unchanged(new, old, spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS);
        drop_unchanged(new, old, spec::HEALTH_CHECK_NODE_PORT);
        drop_unchanged(new, old, spec::LOAD_BALANCER_CLASS);
    }
    match (is_external_name(new), is_external_name(old)) {
        (true, true) => return,
        (true, false) => return drop_allocated(new, old),
        (false, true) => {}
        (false, false) => ADDRESS_FIELDS.into_iter().for_each(|field| keep_if_omitted(new, old, field)),
    }
    if has_node_ports(new) && has_node_ports(old) {
        if !is_load_balancer || spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.find(new) != Some(false) {
            keep_node_ports(new, old);
        }
        if is_load_balancer {
            keep_if_omitted(new, old, spec::HEALTH_CHECK_NODE_PORT);
        }
    } else if !has_node_ports(new) && has_node_ports(old) {
        drop_node_ports(new, old);
    }
}

/// Removes the addresses if the new type has none. Addresses that the update sets explicitly are kept,
/// and validation rejects them.
fn drop_allocated(new: &mut Object, old: &Object) {
    ADDRESS_FIELDS.into_iter().for_each(|field| drop_unchanged(new, old, field));
    drop_unchanged(new, old, spec::INTERNAL_TRAFFIC_POLICY);
    drop_node_ports(new, old);
}

fn drop_unchanged<T>(new: &mut Object, old: &Object, field: Field<Object, T>) {
    if field.json(new) == field.json(old) {
        field.remove(new);
    }
}

fn drop_node_ports(new: &mut Object, old: &Object) {
    let given = node_ports(old);
    for port in spec::PORTS.items_mut(new) {
        if service_port::NODE_PORT.find(port).is_some_and(|number| given.contains(&number)) {
            service_port::NODE_PORT.remove(port);
        }
    }
    spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.remove(new);
}

fn keep_node_ports(new: &mut Object, old: &Object) {
    let identity = |port: &ServicePort| {
        let protocol = service_port::PROTOCOL.json(port).and_then(Value::as_str).unwrap_or("TCP");
        (service_port::PORT.find(port), protocol.to_owned())
    };
    let mut previous = HashMap::new();
    for port in spec::PORTS.get(old) {
        previous.entry(identity(port)).or_insert(service_port::NODE_PORT.find(port));
    }
    let taken = node_ports(new);
    for port in spec::PORTS.items_mut(new).filter(|port| service_port::NODE_PORT.get(port) == 0) {
        let before = previous.get(&identity(port)).copied().flatten();
        if let Some(number) = before.filter(|number| !taken.contains(number)) {
            service_port::NODE_PORT.set(port, number);
        }
    }
}

fn node_ports(service: &Object) -> HashSet<i64> {
    spec::PORTS.get(service).filter_map(|port| service_port::NODE_PORT.find(port)).collect()
}
