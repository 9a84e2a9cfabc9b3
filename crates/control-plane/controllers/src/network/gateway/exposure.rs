//! Finds the addresses of a Gateway, and why a port of it is not open.

use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::gateway::{
    GatewayExposure, GatewayProblem, GatewaySpec, PodPorts, PortMapping, gateway_service_name, is_shared_port,
};
use xebec_ingress_routes::{DISABLED_MESSAGE, SHARED_GATEWAY};
use xebec_model::built_in_ingress::is_disabled;
use xebec_model::well_known::LOAD_BALANCER_PORTS_ERROR;
use xebec_model::{condition, load_balancer_ingress, service};
use xebec_service_routes::load_balancer::{
    TransportPort, declared_ports, granted_ports, has_foreign_addresses,
};

use super::services::own_service;
use crate::network::ingress::entry_points::EntryPoints;
use crate::network::system_components::ingress_service;
use crate::object_link::ObjectLink;
use crate::view::ClusterView;

const NOT_ASSIGNED: &str = "AddressNotAssigned";

pub(super) fn find(view: &dyn ClusterView, gateway: &Object, ports: &PodPorts) -> GatewayExposure {
    let service = own_service(view, gateway).unwrap_or_default();
    let addresses = usable_addresses(&GatewaySpec::from_object(gateway), &service);
    let mut exposure =
        GatewayExposure { addresses: addresses.clone().unwrap_or_default(), ..GatewayExposure::default() };
    let is_off = ingress_service(view).is_some_and(|it| is_disabled(&it));
    for &PortMapping { port, pod_port } in ports.of_gateway(gateway.uid()) {
        let problem = if is_off {
            Some(GatewayProblem::new("NoResources", DISABLED_MESSAGE))
        } else if is_shared_port(pod_port) {
            let mut ingress = EntryPoints::new(view, &view.related(&ObjectLink::EdgeServices));
            exposure.addresses.extend(ingress.addresses);
            ingress.conflicts.remove(&port).map(|message| GatewayProblem::new(NOT_ASSIGNED, message))
        } else {
            addresses.clone().err().or_else(|| port_problem(gateway, &service, port))
        };
        exposure.ports.insert(port, problem);
    }
    exposure.addresses.sort();
    exposure.addresses.dedup();
    exposure
}

/// The addresses of a Gateway's Service. If the Gateway asks for an address, only that one counts.
pub(super) fn usable_addresses(spec: &GatewaySpec, service: &Object) -> Result<Vec<IpAddr>, GatewayProblem> {
    let entries = service::status::load_balancer::INGRESS.get(service);
    let assigned: Vec<IpAddr> =
        entries.filter_map(|entry| load_balancer_ingress::IP.get(entry).parse().ok()).collect();
    let message = match spec.requested_addresses()[..] {
        [] => return Ok(assigned),
        [text] => match text.parse().ok().filter(|address| assigned.contains(address)) {
            Some(address) => return Ok(vec![address]),
            None => format!(
                "spec.addresses: {text} is not assigned: choose a free address of cluster.load_balancer_pool"
            ),
        },
        _ => "spec.addresses has several values: name one".to_owned(),
    };
    Err(GatewayProblem::new("AddressNotUsable", message))
}

fn port_problem(gateway: &Object, service: &Object, port: TransportPort) -> Option<GatewayProblem> {
    let is_declared = declared_ports(service).any(|(declared, _)| declared == port);
    if is_declared && (has_foreign_addresses(service) || granted_ports(service).contains(&port)) {
        return None;
    }
    let namespace = gateway.namespace();
    let name = gateway.name();
    let why = format!("`xctl why -n {namespace} service {}`", gateway_service_name(name));
    let message = if !is_declared {
        format!("the Gateway's Service lacks port {port} so far: see the Gateway's events")
    } else if !condition::is_true(service, LOAD_BALANCER_PORTS_ERROR) {
        format!("the Gateway's Service has no address yet: see {why}")
    } else if matches!(port.number, 80 | 443) && GatewaySpec::from_object(gateway).can_share_ports() {
        let share =
            format!("`xctl annotate -n kube-system service ingress {SHARED_GATEWAY}={namespace}/{name}`");
        format!("port {port} of the nodes is taken: see {why}, or share it with the Ingresses by {share}")
    } else {
        format!("port {port} of the nodes is taken: choose another, or see {why}")
    };
    Some(GatewayProblem::new(NOT_ASSIGNED, message))
}
