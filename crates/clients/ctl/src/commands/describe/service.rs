//! Describes Services: their addresses and endpoints.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_model::service::{spec, status};
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{endpoint, endpoint_port, endpoint_slice, load_balancer_ingress, service_port};

use super::page::{DescriptionPage, join, pairs, scalar};
use crate::session::Session;

/// Lists the EndpointSlices of a Service.
pub(super) async fn list_endpoint_slices(session: &Session, service: &Object) -> Result<Vec<Object>> {
    let label_selector = format!("{SERVICE_NAME}={}", service.name());
    let params = ListParams { label_selector, ..ListParams::default() };
    Ok(session.client.list(endpoint_slice::KIND, service.namespace(), &params).await?.items)
}

/// Describes a Service.
pub(super) fn describe(service: &Object, slices: &[Object], page: &mut DescriptionPage) {
    page.metadata(service);
    page.field("Selector", pairs(spec::SELECTOR.get(service)));
    page.field("Type", spec::TYPE.text(service));
    page.optional("IP Family Policy", spec::IP_FAMILY_POLICY.get(service));
    page.optional("IP Families", join(spec::IP_FAMILIES.get(service), ", "));
    page.field("IP", spec::CLUSTER_IP.get(service));
    if spec::CLUSTER_IPS.get(service).len() > 1 {
        page.field("IPs", join(spec::CLUSTER_IPS.get(service), ", "));
    }
    page.optional("External IPs", join(spec::EXTERNAL_IPS.get(service), ", "));
    page.optional("Desired Load Balancer IP", spec::LOAD_BALANCER_IP.get(service));
    page.optional("External Name", spec::EXTERNAL_NAME.get(service));
    let address = |it| load_balancer_ingress::IP.find(it).unwrap_or(load_balancer_ingress::HOSTNAME.get(it));
    page.optional("Load Balancer", join(status::load_balancer::INGRESS.get(service).map(address), ", "));
    for port in spec::PORTS.get(service) {
        let name = service_port::NAME.get(port);
        let display_name = if name.is_empty() { "<unset>" } else { name };
        let number = scalar(service_port::PORT.json(port));
        let protocol = service_port::PROTOCOL.text(port);
        page.field("Port", format!("{display_name}  {number}/{protocol}"));
        page.field("Target Port", scalar(service_port::TARGET_PORT.json(port)));
        page.optional("Node Port", scalar(service_port::NODE_PORT.json(port)));
        page.field("Endpoints", endpoints(slices, name));
    }
    for (name, field) in [
        ("Session Affinity", spec::SESSION_AFFINITY.untyped()),
        ("External Traffic Policy", spec::EXTERNAL_TRAFFIC_POLICY.untyped()),
        ("Internal Traffic Policy", spec::INTERNAL_TRAFFIC_POLICY.untyped()),
        ("Health Check Node Port", spec::HEALTH_CHECK_NODE_PORT.untyped()),
        ("Traffic Distribution", spec::TRAFFIC_DISTRIBUTION.untyped()),
    ] {
        page.optional(name, scalar(field.json(service)));
    }
    page.optional("Load Balancer Source Ranges", join(spec::LOAD_BALANCER_SOURCE_RANGES.get(service), ", "));
}

/// The ready endpoints as `address:port`.
pub(super) fn endpoints(slices: &[Object], port_name: &str) -> String {
    let mut ready = Vec::new();
    for slice in slices {
        let port = endpoint_slice::PORTS.get(slice).find(|port| endpoint_port::NAME.get(port) == port_name);
        let Some(port) = port.map(|port| scalar(endpoint_port::PORT.json(port))) else { continue };
        for endpoint in endpoint_slice::ENDPOINTS.get(slice) {
            if endpoint::conditions::READY.find(endpoint) != Some(false) {
                ready.extend(endpoint::ADDRESSES.get(endpoint).map(|address| format!("{address}:{port}")));
            }
        }
    }
    ready.join(", ")
}
