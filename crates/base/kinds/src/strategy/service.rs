//! Services. The API server chooses IP families, and allocates ClusterIPs and node ports.

mod columns;
mod update;

use xebec_apimachinery::object::Object;
use xebec_model::service::{spec, status};
use xebec_model::{
    Protocol, ServicePort, ServiceType, SessionAffinity, TrafficPolicy, load_balancer_ingress, service_port,
};

use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The strategy of Services.
pub(crate) struct Service;

impl Strategy for Service {
    fn prepare_update(&self, new: &mut Object, old: &Object) {
        update::restore_omitted_fields(new, old);
    }

    fn default_fields(&self, object: &mut Object) {
        spec::TYPE.set_default(object, ServiceType::ClusterIp);
        spec::SESSION_AFFINITY.set_default(object, SessionAffinity::None);
        spec::PORTS.items_mut(object).for_each(default_port);
        default_affinity(object);
        default_policies(object);
        default_addresses(object);
        status::LOAD_BALANCER.ensure(object);
        if spec::TYPE.is(object, ServiceType::LoadBalancer) {
            default_address_modes(object);
        }
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[spec::CLUSTER_IP.untyped(), spec::TYPE.untyped()])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        columns::of_service(object)
    }
}

/// The default `ipMode` of load balancer addresses is `VIP`.
fn default_address_modes(service: &mut Object) {
    for ingress in status::load_balancer::INGRESS.items_mut(service) {
        if load_balancer_ingress::IP.non_empty(ingress).is_some()
            && !load_balancer_ingress::IP_MODE.is_set(ingress)
        {
            load_balancer_ingress::IP_MODE.set(ingress, "VIP");
        }
    }
}

fn default_port(port: &mut ServicePort) {
    service_port::PROTOCOL.set_default(port, Protocol::Tcp);
    let unset = service_port::TARGET_PORT.json(port).is_none_or(|target| target == 0 || target == "");
    if unset && let Some(number) = service_port::PORT.find(port) {
        service_port::TARGET_PORT.set(port, number);
    }
}

fn default_affinity(service: &mut Object) {
    if spec::SESSION_AFFINITY.is(service, SessionAffinity::ClientIp) {
        spec::session_affinity_config::client_ip::TIMEOUT_SECONDS.set_default(service, 10_800);
    } else {
        spec::SESSION_AFFINITY_CONFIG.remove(service);
    }
}

fn default_policies(service: &mut Object) {
    if is_externally_accessible(service) {
        spec::EXTERNAL_TRAFFIC_POLICY.set_default(service, TrafficPolicy::Cluster);
    }
    if spec::TYPE.is(service, ServiceType::ExternalName) {
        if spec::INTERNAL_TRAFFIC_POLICY.find(service).is_some() {
            spec::INTERNAL_TRAFFIC_POLICY.remove(service);
        }
    } else {
        spec::INTERNAL_TRAFFIC_POLICY.set_default(service, TrafficPolicy::Cluster);
    }
    if spec::TYPE.is(service, ServiceType::LoadBalancer) {
        spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.set_default(service, true);
    }
}

/// Whether the type of a Service gives it node ports.
#[must_use]
pub fn has_node_ports(service: &Object) -> bool {
    matches!(spec::TYPE.find(service), Some(ServiceType::NodePort | ServiceType::LoadBalancer))
}

/// Whether a Service has external addresses or ports. `externalTrafficPolicy` applies to these.
#[must_use]
pub fn is_externally_accessible(service: &Object) -> bool {
    let is_cluster_ip = spec::TYPE.text(service).is_empty() || spec::TYPE.is(service, ServiceType::ClusterIp);
    has_node_ports(service) || is_cluster_ip && !spec::EXTERNAL_IPS.get(service).is_empty()
}

/// Keeps `clusterIP` equal to the first of `clusterIPs`.
fn default_addresses(service: &mut Object) {
    if spec::TYPE.is(service, ServiceType::ExternalName) {
        return;
    }

    match (spec::CLUSTER_IP.non_empty(service), spec::CLUSTER_IPS.get(service).next()) {
        (None, Some(first)) => spec::CLUSTER_IP.set(service, first.to_owned()),
        (Some(cluster_ip), None) => spec::CLUSTER_IPS.set(service, [cluster_ip.to_owned()]),
        _ => {}
    }
}

/// Whether a Service is only an alias in DNS.
#[must_use]
pub fn is_external_name(service: &Object) -> bool {
    spec::TYPE.is(service, ServiceType::ExternalName)
}
