//! Services: defaults and validation. The API server allocates ClusterIPs and node ports.

mod columns;
mod update;
mod validate;

use serde_json::{Map, Value, json};
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::{ensure_map, items_mut, map_mut, set_default, spec};
use crate::resource::{Column, Strategy};

/// The strategy of Services.
pub(crate) struct Service;

impl Strategy for Service {
    fn validate_name(&self, name: &str) -> Result<(), String> {
        name::dns1035_label(name)
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        update::restore_omitted_fields(new, old);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            set_default(spec, "type", "ClusterIP");
            set_default(spec, "sessionAffinity", "None");
            items_mut(spec, "ports").for_each(default_port);
            default_affinity(spec);
            default_policies(spec);
            default_addresses(spec);
        }
        if object.get(&["status", "loadBalancer"]).is_none() {
            object.set(&["status", "loadBalancer"], Map::new());
        }
        if object.text(&["spec", "type"]) == "LoadBalancer" {
            default_address_modes(object);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate::service(object)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        update::validate(new, old)
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        match field {
            "spec.clusterIP" => Some(object.text(&["spec", "clusterIP"]).to_owned()),
            "spec.type" => Some(object.text(&["spec", "type"]).to_owned()),
            _ => None,
        }
    }

    fn columns(&self) -> &'static [Column] {
        columns::COLUMNS
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        columns::cells(object)
    }
}

/// The default `ipMode` of load balancer addresses is `VIP`.
fn default_address_modes(service: &mut Object) {
    let status = map_mut(service.as_map_mut(), "status");
    let Some(balancer) = status.and_then(|status| map_mut(status, "loadBalancer")) else { return };
    for ingress in
        items_mut(balancer, "ingress").filter(|ingress| ingress.get("ip").is_some_and(|ip| ip != ""))
    {
        set_default(ingress, "ipMode", "VIP");
    }
}

fn default_port(port: &mut Map<String, Value>) {
    set_default(port, "protocol", "TCP");
    let unset = port.get("targetPort").is_none_or(|target| target == 0 || target == "");
    if let (true, Some(number)) = (unset, port.get("port").cloned()) {
        port.insert("targetPort".to_owned(), number);
    }
}

fn default_affinity(spec: &mut Map<String, Value>) {
    if spec.get("sessionAffinity") == Some(&json!("ClientIP")) {
        let config =
            ensure_map(spec, "sessionAffinityConfig").and_then(|config| ensure_map(config, "clientIP"));
        if let Some(client) = config {
            set_default(client, "timeoutSeconds", 10_800);
        }
    } else {
        spec.remove("sessionAffinityConfig");
    }
}

fn default_policies(spec: &mut Map<String, Value>) {
    if is_externally_accessible(spec) {
        set_default(spec, "externalTrafficPolicy", "Cluster");
    }
    let kind = spec.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
    if kind != "ExternalName" {
        set_default(spec, "internalTrafficPolicy", "Cluster");
    }
    if kind == "LoadBalancer" {
        set_default(spec, "allocateLoadBalancerNodePorts", true);
    }
}

/// Whether a Service has external addresses or ports. `externalTrafficPolicy` applies to these.
fn is_externally_accessible(spec: &Map<String, Value>) -> bool {
    let external_ips = spec.get("externalIPs").and_then(Value::as_array);
    match spec.get("type").and_then(Value::as_str).unwrap_or_default() {
        "NodePort" | "LoadBalancer" => true,
        "" | "ClusterIP" => external_ips.is_some_and(|addresses| !addresses.is_empty()),
        _ => false,
    }
}

/// Keeps `clusterIP` equal to the first of `clusterIPs`.
fn default_addresses(spec: &mut Map<String, Value>) {
    if spec.get("type") == Some(&json!("ExternalName")) {
        return;
    }
    set_default(spec, "ipFamilyPolicy", "SingleStack");
    set_default(spec, "ipFamilies", json!(["IPv4"]));
    let first = spec.get("clusterIPs").and_then(|ips| ips.get(0)).and_then(Value::as_str).map(str::to_owned);
    let cluster_ip =
        spec.get("clusterIP").and_then(Value::as_str).filter(|ip| !ip.is_empty()).map(str::to_owned);
    match (cluster_ip, first) {
        (None, Some(first)) => drop(spec.insert("clusterIP".to_owned(), first.into())),
        (Some(cluster_ip), None) => drop(spec.insert("clusterIPs".to_owned(), json!([cluster_ip]))),
        _ => {}
    }
}
