//! Describes Services: their addresses and endpoints.

use anyhow::Result;
use serde_json::Value;
use xebec_api::object::Object;
use xebec_client::ListParams;
use xebec_model::well_known::SERVICE_NAME;

use super::page::{DescriptionPage, pairs, scalar};
use crate::selection::resource_arg;
use crate::session::Session;

/// Lists the EndpointSlices of a Service.
pub(super) async fn list_endpoint_slices(session: &Session, service: &Object) -> Result<Vec<Object>> {
    let label_selector = format!("{SERVICE_NAME}={}", service.name());
    let params = ListParams { label_selector, ..ListParams::default() };
    let resource = resource_arg::resolve_kind("endpointslices.discovery.k8s.io")?;
    Ok(session.client.list(resource, service.namespace(), &params).await?.items)
}

/// Describes a Service.
pub(super) fn describe(service: &Object, slices: &[Object], page: &mut DescriptionPage) {
    page.metadata(service);
    page.field("Selector", pairs(service.text_map(&["spec", "selector"])));
    page.field("Type", service.text(&["spec", "type"]));
    page.optional("IP Family Policy", service.text(&["spec", "ipFamilyPolicy"]));
    page.optional("IP Families", joined(service, &["spec", "ipFamilies"]));
    page.field("IP", service.text(&["spec", "clusterIP"]));
    let addresses = joined(service, &["spec", "clusterIPs"]);
    page.optional("IPs", Some(addresses).filter(|all| all.contains(',')).unwrap_or_default());
    page.optional("External IPs", joined(service, &["spec", "externalIPs"]));
    page.optional("Desired Load Balancer IP", service.text(&["spec", "loadBalancerIP"]));
    page.optional("External Name", service.text(&["spec", "externalName"]));
    let balancers = service.get(&["status", "loadBalancer", "ingress"]).and_then(Value::as_array);
    let balancers =
        balancers.into_iter().flatten().map(|it| scalar(it.get("ip").or_else(|| it.get("hostname"))));
    page.optional("Load Balancer", balancers.collect::<Vec<_>>().join(", "));
    let ports = service.get(&["spec", "ports"]).and_then(Value::as_array);
    for port in ports.into_iter().flatten() {
        let name = scalar(port.get("name"));
        let display_name = if name.is_empty() { "<unset>" } else { &name };
        let protocol = scalar(port.get("protocol"));
        page.field("Port", format!("{display_name}  {}/{protocol}", scalar(port.get("port"))));
        page.field("Target Port", scalar(port.get("targetPort")));
        page.optional("Node Port", scalar(port.get("nodePort")));
        page.field("Endpoints", endpoints(slices, &name));
    }
    for (name, field) in [
        ("Session Affinity", "sessionAffinity"),
        ("External Traffic Policy", "externalTrafficPolicy"),
        ("Internal Traffic Policy", "internalTrafficPolicy"),
        ("Health Check Node Port", "healthCheckNodePort"),
        ("Traffic Distribution", "trafficDistribution"),
    ] {
        page.optional(name, scalar(service.get(&["spec", field])));
    }
    page.optional("Load Balancer Source Ranges", joined(service, &["spec", "loadBalancerSourceRanges"]));
}

fn joined(service: &Object, path: &[&str]) -> String {
    let items = service.get(path).and_then(Value::as_array).into_iter().flatten();
    items.map(|item| scalar(Some(item))).collect::<Vec<_>>().join(", ")
}

/// The ready endpoints as `address:port`.
pub(super) fn endpoints(slices: &[Object], port_name: &str) -> String {
    let list = |slice: &Object, field: &str| {
        slice.get(&[field]).and_then(Value::as_array).cloned().unwrap_or_default()
    };
    let mut ready = Vec::new();
    for slice in slices {
        let port = list(slice, "ports").into_iter().find(|port| scalar(port.get("name")) == port_name);
        let Some(port) = port else { continue };
        for endpoint in list(slice, "endpoints") {
            if endpoint.pointer("/conditions/ready") == Some(&Value::Bool(false)) {
                continue;
            }
            let addresses = endpoint.get("addresses").and_then(Value::as_array).cloned().unwrap_or_default();
            ready.extend(
                addresses.iter().map(|a| format!("{}:{}", scalar(Some(a)), scalar(port.get("port")))),
            );
        }
    }
    ready.join(", ")
}
