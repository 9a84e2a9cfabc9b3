//! Preserves the allocated addresses and node ports of a Service when an update omits them.

use std::collections::{HashMap, HashSet};

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};

use super::is_externally_accessible;
use crate::field_ref::FieldRef;
use crate::strategy::defaults::items_mut;

fn kind(object: &Object) -> &str {
    match object.text(&["spec", "type"]) {
        "" => "ClusterIP",
        kind => kind,
    }
}

fn has_node_ports(object: &Object) -> bool {
    matches!(kind(object), "NodePort" | "LoadBalancer")
}

/// Restores allocated fields that the update omits, and removes those that the new type does not have.
pub(super) fn restore_omitted_fields(new: &mut Object, old: &Object) {
    let is_accessible = |service: &Object| {
        service.get(&["spec"]).and_then(Value::as_object).is_some_and(is_externally_accessible)
    };
    if is_accessible(old) && !is_accessible(new) {
        new.remove(&["spec", "externalTrafficPolicy"]);
    }
    let (new_kind, old_kind) = (kind(new).to_owned(), kind(old).to_owned());
    if old_kind == "LoadBalancer" && new_kind != old_kind {
        drop_unchanged(
            new,
            old,
            &["allocateLoadBalancerNodePorts", "healthCheckNodePort", "loadBalancerClass"],
        );
    }
    if new_kind == "ExternalName" {
        if old_kind != "ExternalName" {
            drop_allocated(new, old);
        }
        return;
    }
    if old_kind != "ExternalName" {
        for field in ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
            keep(new, old, field);
        }
    }
    if has_node_ports(new) && has_node_ports(old) {
        keep_node_ports(new, old);
        if new_kind == "LoadBalancer" {
            keep(new, old, "healthCheckNodePort");
        }
    } else if !has_node_ports(new) && has_node_ports(old) {
        drop_node_ports(new, old);
    }
}

fn keep(new: &mut Object, old: &Object, field: &str) {
    let unset = new.get(&["spec", field]).is_none_or(|value| value.is_null() || value == "");
    if let (true, Some(value)) = (unset, old.get(&["spec", field])) {
        let value = value.clone();
        new.set(&["spec", field], value);
    }
}

/// Removes the addresses if the new type has none. Addresses that the update sets explicitly are kept,
/// and validation rejects them.
fn drop_allocated(new: &mut Object, old: &Object) {
    drop_unchanged(
        new,
        old,
        &["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"],
    );
    drop_node_ports(new, old);
}

fn drop_unchanged(new: &mut Object, old: &Object, fields: &[&str]) {
    for field in fields {
        if new.get(&["spec", field]) == old.get(&["spec", field]) {
            new.remove(&["spec", field]);
        }
    }
}

fn drop_node_ports(new: &mut Object, old: &Object) {
    let given: HashSet<&Value> = ports(old).filter_map(|port| port.get("nodePort")).collect();
    if let Some(spec) = new.as_map_mut().get_mut("spec").and_then(Value::as_object_mut) {
        for port in items_mut(spec, "ports") {
            if port.get("nodePort").is_some_and(|port| given.contains(port)) {
                port.remove("nodePort");
            }
        }
        spec.remove("allocateLoadBalancerNodePorts");
    }
}

fn keep_node_ports(new: &mut Object, old: &Object) {
    let identity = |number: Option<&Value>, protocol: Option<&Value>| {
        (number.cloned(), protocol.and_then(Value::as_str).unwrap_or("TCP").to_owned())
    };
    let mut previous = HashMap::new();
    for port in ports(old) {
        previous.entry(identity(port.get("port"), port.get("protocol"))).or_insert(port.get("nodePort"));
    }
    let taken: HashSet<Value> = ports(new).filter_map(|port| port.get("nodePort").cloned()).collect();
    let Some(spec) = new.as_map_mut().get_mut("spec").and_then(Value::as_object_mut) else { return };
    for port in items_mut(spec, "ports") {
        if port.get("nodePort").is_some_and(|number| number != 0) {
            continue;
        }
        let before = previous.get(&identity(port.get("port"), port.get("protocol"))).copied().flatten();
        if let Some(number) = before.filter(|number| !taken.contains(*number)) {
            port.insert("nodePort".to_owned(), number.clone());
        }
    }
}

fn ports(service: &Object) -> impl Iterator<Item = &Value> {
    list(service, &["spec", "ports"])
}

/// The ClusterIP is immutable while the Service has one.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (new_ip, old_ip) =
        (FieldRef::field(new, "spec").key("clusterIP"), FieldRef::field(old, "spec").key("clusterIP"));
    let is_external_name = kind(new) == "ExternalName" || kind(old) == "ExternalName";
    if !is_external_name && !old_ip.is_empty() && new_ip.value != old_ip.value {
        let ips = FieldRef::field(new, "spec").key("clusterIPs");
        let reported = serde_json::json!([new_ip.text()]);
        errors.push(
            <FieldRef>::new(format!("{}[0]", ips.path), Some(&reported))
                .invalid("may not change once set"),
        );
    }
    errors
}
