//! Warns about container ports that a pod declares more than once. Runs in `O(n log n)`, since a
//! pod can have many ports.

use std::collections::BTreeMap;

use xebec_model::{Container, ContainerPort, Protocol, container, container_port};

use crate::field_ref::FieldRef;

/// Where a port is reachable, to detect conflicts with other ports.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PortBinding<'a> {
    Anywhere,
    /// Only in the pod.
    Pod,
    /// At a port and address of the node. An empty address means all addresses.
    Node(i64, &'a str),
    /// At a port of the node, on a specific address.
    NodeAddress(i64),
}

pub(super) fn check(containers: &[FieldRef<'_, Container>], warnings: &mut Vec<String>) {
    let ports: Vec<_> = containers.iter().flat_map(|container| container.items(container::PORTS)).collect();
    let mut bindings: BTreeMap<_, &FieldRef<'_, ContainerPort>> = BTreeMap::new();
    let mut names: BTreeMap<_, &FieldRef<'_, ContainerPort>> = BTreeMap::new();
    for port in &ports {
        if !port.get(container_port::HOST_IP).is_empty() && port.get(container_port::HOST_PORT) == 0 {
            warnings.push(format!("{}.hostIP is ignored without hostPort", port.path));
        }
        let number = port.get(container_port::CONTAINER_PORT);
        let key = |binding| (number, protocol(port), binding);
        let overlap = overlaps(port)
            .into_iter()
            .find_map(|(binding, conflict)| Some((bindings.get(&key(binding))?, conflict)));
        if let Some((other, conflict)) = overlap {
            warnings.push(format!("{}: {conflict} {}", port.path, other.path));
        }
        for binding in port_bindings(port) {
            bindings.entry(key(binding)).or_insert(port);
        }
        let name = port.get(container_port::NAME);
        if name.is_empty() {
            continue;
        }
        match names.get(name) {
            Some(first) => warnings.push(format!(
                "{}: the port name {name:?} duplicates {}, which Services and probes use",
                port.path, first.path
            )),
            None => drop(names.insert(name, port)),
        }
    }
}

/// The bindings by which later ports find this one.
fn port_bindings<'a>(port: &FieldRef<'a, ContainerPort>) -> Vec<PortBinding<'a>> {
    let number = port.get(container_port::HOST_PORT);
    let address = port.get(container_port::HOST_IP);
    let extra = match (number, address) {
        (0, _) => Some(PortBinding::Pod),
        (_, "") => None,
        _ => Some(PortBinding::NodeAddress(number)),
    };
    [PortBinding::Anywhere, PortBinding::Node(number, address)].into_iter().chain(extra).collect()
}

/// The bindings that conflict with this port, with the kind of conflict; the worst first.
fn overlaps<'a>(port: &FieldRef<'a, ContainerPort>) -> [(PortBinding<'a>, &'static str); 3] {
    let number = port.get(container_port::HOST_PORT);
    let address = port.get(container_port::HOST_IP);
    // One port is on a specific address of the node, the other on all addresses.
    let ambiguous =
        if address.is_empty() { PortBinding::NodeAddress(number) } else { PortBinding::Node(number, "") };
    [
        (PortBinding::Node(number, address), "duplicates the port of"),
        (
            if number == 0 { PortBinding::Anywhere } else { PortBinding::Pod },
            "duplicates the container port of",
        ),
        (ambiguous, "its host port overlaps with that of"),
    ]
}

fn protocol<'a>(port: &FieldRef<'a, ContainerPort>) -> &'a str {
    match port.text_of(container_port::PROTOCOL) {
        "" => Protocol::Tcp.as_str(),
        protocol => protocol,
    }
}
