//! Allocates ClusterIPs and NodePorts.
//!
//! Each allocated address or port is a hidden key. The transaction that stores the Service requires
//! that the key does not exist and creates it. Two masters therefore never allocate the same one,
//! and no background job has to repair leaks.

mod cluster_ips;
mod ip_families;
mod service_ranges;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::service::spec;
use xebec_model::{Protocol, ServicePort, ServiceType, service_port};
use xebec_service_routes::load_balancer::{health_check_port, needs_health_check};
use xebec_state::{Key, Operation, Precondition, State};

use crate::ApiServerSettings;

const CLUSTER_IPS: &str = "xebec/clusterips";
const NODE_PORTS: &str = "xebec/nodeports";

/// The conditions and operations that are added to the Service's transaction.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Allocation {
    pub(crate) preconditions: Vec<Precondition>,
    pub(crate) operations: Vec<Operation>,
}

/// Sets the addresses and ports of `new` and returns the keys to allocate and release. `old` is the
/// stored Service on an update or delete; `new` is `None` on a delete.
pub(crate) fn plan(
    state: &State,
    settings: &ApiServerSettings,
    old: Option<&Object>,
    new: Option<&mut Object>,
    seed: u64,
) -> Result<Allocation, ApiError> {
    let mut allocated = old.map(allocated_keys).unwrap_or_default();
    // Earlier releases stored a health check port without allocating it.
    if let Some(old) = old
        && let Some(key) = health_check_key(old)
        && state.get(&key).is_none_or(|entry| entry.value != owner_record(old).as_bytes())
    {
        allocated.remove(&key);
    }
    let mut requested = BTreeSet::new();
    let mut owner = String::new();
    if let Some(new) = new {
        owner = owner_record(new);
        let mut planner =
            AllocationPlanner { state, settings, allocated: &allocated, seed, errors: Vec::new() };
        if let Err(error) = planner.cluster_ips(new, old) {
            planner.errors.push(error);
        }
        planner.node_ports(new, old);
        planner.health_check_port(new, old);
        if !planner.errors.is_empty() {
            return Err(ApiError::invalid("", "Service", new.name(), planner.errors));
        }
        requested = self::allocated_keys(new);
    }
    let mut allocation = Allocation::default();
    for key in requested.difference(&allocated) {
        allocation.preconditions.push(Precondition::Absent(key.clone()));

        allocation.operations.push(Operation::Put(key.clone(), owner.clone().into()));
    }
    allocation.operations.extend(allocated.difference(&requested).cloned().map(Operation::Delete));
    Ok(allocation)
}

/// Removes the addresses and ports of a deleted Service that others have now. Returns whether there were any.
pub(crate) fn give_up_taken(state: &State, service: &mut Object) -> bool {
    let is_taken = |key: Option<Key>| key.is_some_and(|key| state.get(&key).is_some());
    let before = allocated_keys(service);
    if spec::CLUSTER_IPS.get(service).any(|ip| is_taken(ip.parse().ok().map(address_key))) {
        spec::CLUSTER_IP.remove(service);
        spec::CLUSTER_IPS.remove(service);
    }
    if is_taken(health_check_key(service)) {
        spec::HEALTH_CHECK_NODE_PORT.remove(service);
    }
    for port in spec::PORTS.items_mut(service).filter(|port| is_taken(node_port(port).map(port_key))) {
        service_port::NODE_PORT.remove(port);
    }
    allocated_keys(service) != before
}

/// The allocation keys of a stored Service.
fn allocated_keys(service: &Object) -> BTreeSet<Key> {
    let mut keys: BTreeSet<Key> = spec::PORTS.get(service).filter_map(node_port).map(port_key).collect();
    let ips = spec::CLUSTER_IPS.get(service).chain([spec::CLUSTER_IP.get(service)]);
    keys.extend(ips.filter_map(|ip| ip.parse().ok()).map(address_key).chain(health_check_key(service)));
    keys
}

fn owner_record(service: &Object) -> String {
    // Unchecked keys: Xebec's record of an allocation.
    json!({"owner": format!("{}/{}", service.namespace(), service.name())}).to_string()
}

fn health_check_key(service: &Object) -> Option<Key> {
    health_check_port(service).map(|port| port_key(port.into()))
}

fn address_key(address: IpAddr) -> Key {
    Key::new(CLUSTER_IPS, "", &address.to_string())
}

fn port_key(port: u64) -> Key {
    Key::new(NODE_PORTS, "", &port.to_string())
}

fn node_port(port: &ServicePort) -> Option<u64> {
    service_port::NODE_PORT.json(port).and_then(Value::as_u64).filter(|port| *port != 0)
}

fn protocol(port: &ServicePort) -> &str {
    service_port::PROTOCOL.json(port).and_then(Value::as_str).unwrap_or(Protocol::Tcp.as_str())
}

/// What identifies a port of a Service, before and after an update.
fn port_identity(port: &ServicePort) -> (Option<u64>, String) {
    (service_port::PORT.json(port).and_then(Value::as_u64), protocol(port).to_owned())
}

/// The node ports that a Service's ports already have.
#[derive(Default)]
struct NodePorts {
    /// The protocols of each node port.
    taken: BTreeMap<u64, BTreeSet<String>>,
    /// The first node port of each port of the Service.
    by_service_port: BTreeMap<Option<u64>, u64>,
}

impl NodePorts {
    fn from_ports(ports: &[ServicePort]) -> Self {
        let mut all = Self::default();
        ports.iter().for_each(|port| all.add(port));
        all
    }

    fn add(&mut self, port: &ServicePort) {
        if let Some(number) = node_port(port) {
            let (service_port, protocol) = port_identity(port);
            self.taken.entry(number).or_default().insert(protocol);
            self.by_service_port.entry(service_port).or_insert(number);
        }
    }

    fn has(&self, number: u64) -> bool {
        self.taken.contains_key(&number)
    }

    /// The node port of the same port in another protocol. DNS over TCP and UDP gets one node port.
    fn shared(&self, port: &ServicePort) -> Option<u64> {
        let (service_port, protocol) = port_identity(port);
        let number = *self.by_service_port.get(&service_port)?;
        (!self.taken[&number].contains(&protocol)).then_some(number)
    }
}

struct AllocationPlanner<'a> {
    state: &'a State,
    settings: &'a ApiServerSettings,
    allocated: &'a BTreeSet<Key>,
    seed: u64,
    errors: Vec<FieldError>,
}

impl AllocationPlanner<'_> {
    fn is_free(&self, key: &Key) -> bool {
        self.allocated.contains(key) || self.state.get(key).is_none()
    }

    fn refuse(&mut self, field: &str, detail: String) {
        self.errors.push(FieldError::invalid(field, detail));
    }

    fn node_ports(&mut self, new: &mut Object, old: Option<&Object>) {
        let with_ports =
            matches!(spec::TYPE.find(new), Some(ServiceType::NodePort | ServiceType::LoadBalancer));
        let before: BTreeMap<_, _> = old
            .into_iter()
            .flat_map(|old| spec::PORTS.get(old))
            .filter_map(|port| Some((port_identity(port), node_port(port)?)))
            .collect();
        let held: BTreeSet<u64> = before.values().copied().collect();
        let health_check = health_check_port(new).map(u64::from);
        let mut candidates = self.port_candidates().filter(|port| Some(*port) != health_check);
        let only_requested = spec::TYPE.is(new, ServiceType::LoadBalancer)
            && spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.find(new) == Some(false);
        let mut list: Vec<ServicePort> = spec::PORTS.get(new).cloned().collect();
        let mut assigned = NodePorts::from_ports(&list);
        for (index, port) in list.iter_mut().enumerate() {
            if !with_ports || only_requested && node_port(port).is_none() {
                service_port::NODE_PORT.remove(port);
                continue;
            }
            let kept = before.get(&port_identity(port)).copied().filter(|kept| !assigned.has(*kept));
            let number = node_port(port).or(kept).or_else(|| assigned.shared(port));
            let path = format!("spec.ports[{index}].nodePort");
            match number.or_else(|| self.free_port(&mut candidates, &assigned)) {
                Some(number) => {
                    // A Service keeps a port from before the range was changed.
                    if !held.contains(&number)
                        && let Some(detail) = self.port_violation(number)
                    {
                        self.refuse(&path, detail);
                    }
                    service_port::NODE_PORT.set(port, number);
                    assigned.add(port);
                }
                None => return self.refuse(&path, "the node port range has no free port".into()),
            }
        }
        if !list.is_empty() {
            spec::PORTS.set(new, list);
        }
    }

    fn health_check_port(&mut self, new: &mut Object, old: Option<&Object>) {
        let field = spec::HEALTH_CHECK_NODE_PORT;
        let requested = spec::HEALTH_CHECK_NODE_PORT.get(new);
        if !needs_health_check(new) {
            if requested != 0 && old.is_none_or(|old| field.get(old) != requested) {
                let detail =
                    "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
                self.refuse(&field.to_string(), format!("Invalid value: {requested}: {detail}"));
            }
            field.remove(new);
            return;
        }
        let assigned = NodePorts::from_ports(&Vec::from_iter(spec::PORTS.get(new).cloned()));
        // Earlier releases stored any number.
        let is_outdated = |port: u64| {
            old.is_some_and(|old| field.get(old) == requested) && self.port_violation(port).is_some()
        };
        let number = Some(requested.cast_unsigned())
            .filter(|port| *port != 0 && !is_outdated(*port))
            .or_else(|| self.free_port(&mut self.port_candidates(), &assigned));
        let Some(number) = number else {
            return self.refuse(&field.to_string(), "the node port range has no free port".into());
        };
        let shared = assigned
            .has(number)
            .then(|| format!("Invalid value: {number}: it is a node port of this Service"));
        match shared.or_else(|| self.port_violation(number)) {
            Some(detail) => self.refuse(&field.to_string(), detail),
            None => field.set(new, number),
        }
    }

    fn port_violation(&self, port: u64) -> Option<String> {
        let range = &self.settings.node_ports;
        if !u16::try_from(port).is_ok_and(|port| range.contains(&port)) {
            let first = range.start();
            let last = range.end();
            return Some(format!(
                "Invalid value: {port}: provided port is not in the valid range. The range of valid ports is {first}-{last}"
            ));
        }
        (!self.is_free(&port_key(port)))
            .then(|| format!("Invalid value: {port}: provided port is already allocated"))
    }

    /// The whole range, from a random port on.
    fn port_candidates(&self) -> impl Iterator<Item = u64> + use<> {
        let range = &self.settings.node_ports;
        let seed = self.seed;
        let first = u64::from(*range.start());
        let count = range.len() as u64;
        (0..count).map(move |step| first + (seed + step) % count)
    }

    fn free_port(&self, candidates: &mut impl Iterator<Item = u64>, assigned: &NodePorts) -> Option<u64> {
        candidates.find(|port| !assigned.has(*port) && self.is_free(&port_key(*port)))
    }
}
