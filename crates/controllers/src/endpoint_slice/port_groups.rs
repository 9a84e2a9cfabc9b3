//! Groups the endpoints of a Service by the numbers that their pods give to its target ports.
//!
//! The ports are resolved once for each group and not for each pod, and the groups are bounded: each repeats
//! all ports of the Service.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use xebec_api::json_size::tree_bytes;
use xebec_api::object::Object;

use crate::fields::{IntOrString, container, pod, port, service};

/// The memory of the ports of all groups. The last group may exceed it.
const MAX_PORTS_BYTES: usize = 16 << 20;

/// The number of each named port, by its name and protocol.
type NamedPorts<'a> = BTreeMap<(&'a str, &'a str), i64>;

/// Endpoints with the same ports.
pub(crate) struct PortGroup {
    pub(crate) ports: Value,
    pub(crate) endpoints: Vec<Value>,
}

/// The groups by the text of their ports.
pub(crate) struct PortGroups {
    pub(crate) by_ports: BTreeMap<String, PortGroup>,
    /// Whether endpoints were left out.
    pub(crate) is_truncated: bool,
}

impl PortGroups {
    /// Takes pods, each with its endpoint.
    pub(crate) fn new<'a>(service: &Object, members: impl Iterator<Item = (&'a Object, Value)>) -> Self {
        let targets: BTreeSet<_> = service::PORTS.get(service).iter().filter_map(named_target).collect();
        let (mut groups, mut bytes, mut is_truncated) =
            (BTreeMap::<NamedPorts<'a>, PortGroup>::new(), 0, false);
        for (pod, endpoint) in members {
            let mut numbers = named_ports(pod);
            numbers.retain(|target, _| targets.contains(target));
            if let Some(group) = groups.get_mut(&numbers) {
                group.endpoints.push(endpoint);
            } else if bytes < MAX_PORTS_BYTES {
                let ports = resolve(service, &numbers);
                bytes += tree_bytes(&ports);
                groups.insert(numbers, PortGroup { ports, endpoints: vec![endpoint] });
            } else {
                is_truncated = true;
            }
        }
        let by_ports = groups.into_values().map(|group| (group.ports.to_string(), group)).collect();
        Self { by_ports, is_truncated }
    }
}

/// The ports of a Service that has no pod.
pub(super) fn numbered_ports(service: &Object) -> Value {
    resolve(service, &NamedPorts::new())
}

fn named_target(port: &Value) -> Option<(&str, &str)> {
    let IntOrString::String(name) = port::TARGET_PORT.get(port)? else { return None };
    Some((name, port::PROTOCOL.find(port).unwrap_or("TCP")))
}

/// Of several ports with one name, the first counts.
fn named_ports(pod: &Object) -> NamedPorts<'_> {
    let containers = pod::CONTAINERS.get(pod).iter().chain(pod::INIT_CONTAINERS.get(pod));
    let mut numbers = NamedPorts::new();
    for port in containers.flat_map(|container| container::PORTS.get(container)) {
        if let Some((name, number)) = container::PORT_NAME.find(port).zip(container::PORT_NUMBER.find(port)) {
            numbers.entry((name, container::PORT_PROTOCOL.find(port).unwrap_or("TCP"))).or_insert(number);
        }
    }
    numbers
}

/// The Service's ports with their target numbers.
fn resolve(service: &Object, numbers: &NamedPorts<'_>) -> Value {
    let resolved = service::PORTS.get(service).iter().filter_map(|port| {
        let protocol = port::PROTOCOL.find(port).unwrap_or("TCP");
        let number = match port::TARGET_PORT.get(port) {
            Some(IntOrString::String(name)) => *numbers.get(&(name, protocol))?,
            Some(IntOrString::Int(number)) if number > 0 => number,
            _ => port::NUMBER.find(port)?,
        };
        let mut entry = json!({"name": port::NAME.get(port), "port": number, "protocol": protocol});
        port::APP_PROTOCOL.copy(port, &mut entry);
        Some(entry)
    });
    resolved.collect()
}
