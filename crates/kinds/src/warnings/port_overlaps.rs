//! Warns about container ports that a pod declares more than once. Runs in `O(n log n)`, since a
//! pod can have many ports.

use std::collections::BTreeMap;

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

pub(super) fn check(containers: &[FieldRef<'_>], warnings: &mut Vec<String>) {
    let ports: Vec<FieldRef<'_>> = containers.iter().flat_map(|container| container.items("ports")).collect();
    let mut bindings: BTreeMap<(i64, &str, PortBinding<'_>), &FieldRef<'_>> = BTreeMap::new();
    let mut names: BTreeMap<&str, &FieldRef<'_>> = BTreeMap::new();
    for port in &ports {
        if !port.text_of("hostIP").is_empty() && host_port(port) == 0 {
            warnings.push(format!("{}.hostIP is ignored without hostPort", port.path));
        }
        let number = port.key("containerPort").int().unwrap_or_default();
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
        let name = port.text_of("name");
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
fn port_bindings<'a>(port: &FieldRef<'a>) -> Vec<PortBinding<'a>> {
    let (number, address) = (host_port(port), port.text_of("hostIP"));
    let extra = match (number, address) {
        (0, _) => Some(PortBinding::Pod),
        (_, "") => None,
        _ => Some(PortBinding::NodeAddress(number)),
    };
    [PortBinding::Anywhere, PortBinding::Node(number, address)].into_iter().chain(extra).collect()
}

/// The bindings that conflict with this port, with the kind of conflict; the worst first.
fn overlaps<'a>(port: &FieldRef<'a>) -> [(PortBinding<'a>, &'static str); 3] {
    let (number, address) = (host_port(port), port.text_of("hostIP"));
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

fn host_port(port: &FieldRef<'_>) -> i64 {
    port.key("hostPort").int().unwrap_or_default()
}

fn protocol<'a>(port: &FieldRef<'a>) -> &'a str {
    match port.text_of("protocol") {
        "" => "TCP",
        protocol => protocol,
    }
}
