//! Groups the endpoints of a Service by the numbers that their pods give to its target ports.
//!
//! The ports are resolved once for each group and not for each pod, and the groups are bounded: each repeats
//! all ports of the Service.

use std::collections::BTreeMap;

use xebec_apimachinery::json_size::tree_bytes;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::field::{Field, IntOrString, Parent};
use xebec_model::{
    Endpoint, Protocol, ServicePort, container, container_port, endpoint_port, pod, service, service_port,
};

/// The memory of the ports of all groups. The last group may exceed it.
const MAX_PORTS_BYTES: usize = 16 << 20;

/// The number of each named port, by its name and protocol.
type NamedPorts<'a> = BTreeMap<(&'a str, &'a str), i64>;

/// Endpoints with the same ports.
pub(crate) struct PortGroup {
    pub(crate) ports: Value,
    pub(crate) endpoints: Vec<Endpoint>,
}

/// The groups by the text of their ports.
pub(crate) struct PortGroups {
    pub(crate) by_ports: BTreeMap<String, PortGroup>,
    /// Whether endpoints were left out.
    pub(crate) is_truncated: bool,
}

impl PortGroups {
    /// Takes endpoints, each with its pod.
    pub(crate) fn new(service: &Object, members: impl Iterator<Item = (Endpoint, Object)>) -> Self {
        let mut targets: Vec<_> = service::spec::PORTS.get(service).filter_map(named_target).collect();
        targets.sort_unstable();
        let mut groups = BTreeMap::<NamedPorts<'_>, PortGroup>::new();
        let mut bytes = 0;
        let mut is_truncated = false;
        for (endpoint, pod) in members {
            // The keys borrow from the Service, so that the pod can be dropped.
            let mut numbers = NamedPorts::new();
            for (port, number) in named_ports(&pod) {
                if let Ok(index) = targets.binary_search_by(|target| (target.0, target.1).cmp(&port)) {
                    numbers.insert(targets[index], number);
                }
            }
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

fn named_target(port: &ServicePort) -> Option<(&str, &str)> {
    let IntOrString::String(name) = service_port::TARGET_PORT.find(port)? else { return None };
    Some((name, protocol_or_tcp(service_port::PROTOCOL, port)))
}

/// Of several ports with one name, the first counts.
fn named_ports(pod: &Object) -> NamedPorts<'_> {
    let containers = pod::spec::CONTAINERS.get(pod).chain(pod::spec::INIT_CONTAINERS.get(pod));
    let mut numbers = NamedPorts::new();
    for port in containers.flat_map(|container| container::PORTS.get(container)) {
        if let Some((name, number)) =
            container_port::NAME.find(port).zip(container_port::CONTAINER_PORT.find(port))
        {
            numbers.entry((name, protocol_or_tcp(container_port::PROTOCOL, port))).or_insert(number);
        }
    }
    numbers
}

/// The Service's ports with their target numbers.
fn resolve(service: &Object, numbers: &NamedPorts<'_>) -> Value {
    let resolved = service::spec::PORTS.get(service).filter_map(|port| {
        let protocol = protocol_or_tcp(service_port::PROTOCOL, port);
        let number = match service_port::TARGET_PORT.find(port) {
            Some(IntOrString::String(name)) => *numbers.get(&(name, protocol))?,
            Some(IntOrString::Int(number)) if number > 0 => number,
            _ => service_port::PORT.find(port)?,
        };
        let mut entry =
            json!({"name": service_port::NAME.get(port), "port": number, "protocol": protocol}).into();
        service_port::APP_PROTOCOL.copy_to(port, endpoint_port::APP_PROTOCOL, &mut entry);
        Some(entry)
    });
    resolved.collect()
}

/// The protocol of a port as it is written, even an unknown one.
pub(super) fn protocol_or_tcp<P: Parent>(field: Field<P, Protocol>, port: &P) -> &str {
    field.json(port).and_then(Value::as_str).unwrap_or(Protocol::Tcp.as_str())
}
