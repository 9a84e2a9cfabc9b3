//! Validates Services.

use std::collections::BTreeSet;
use std::net::IpAddr;

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_api::trusted_proxies::{TRUSTED_PROXIES, TrustedProxies};

use super::is_externally_accessible;
use crate::address::non_special;
use crate::field_ref::FieldRef;
use crate::metadata;

/// The valid node ports.
const NODE_PORTS: std::ops::RangeInclusive<i64> = 30_000..=32_767;

const TYPES: [&str; 4] = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];

/// All violations of a Service.
pub(super) fn service(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::field(object, "spec");
    let mut errors = Vec::new();
    spec.key("type").require_one_of(&TYPES, &mut errors);
    validate_addresses(&spec, &mut errors);
    validate_ports(&spec, &mut errors);
    metadata::validate_labels(&spec.key("selector"), &mut errors);
    spec.key("sessionAffinity").require_one_of(&["ClientIP", "None"], &mut errors);
    let timeout = spec.key("sessionAffinityConfig").key("clientIP").key("timeoutSeconds");
    if timeout.int().is_some_and(|seconds| !(1..=86_400).contains(&seconds)) {
        errors.push(timeout.invalid("must be greater than 0 and less than 86400"));
    }
    validate_policies(&spec, &mut errors);
    let proxies = FieldRef::field(object, "metadata").key("annotations").key(TRUSTED_PROXIES);
    if let Err(error) = proxies.text().parse::<TrustedProxies>() {
        errors.push(proxies.invalid(&error.to_string()));
    }
    errors
}

fn has_node_ports(spec: &FieldRef<'_>) -> bool {
    matches!(spec.text_of("type"), "NodePort" | "LoadBalancer")
}

fn validate_addresses(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let kind = spec.text_of("type");
    let cluster_ip = spec.key("clusterIP");
    if kind == "ExternalName" {
        spec.key("externalName").require(name::absolute_dns_subdomain, errors);
        if !matches!(cluster_ip.text(), "" | "None") {
            errors.push(cluster_ip.forbidden("may not be set when `type` is 'ExternalName'"));
        }
        return;
    }
    match cluster_ip.text() {
        "" => {}
        "None" if has_node_ports(spec) => {
            errors.push(cluster_ip.invalid(&format!("may not be set to 'None' for {kind} services")));
        }
        "None" => {}
        text if text.parse::<IpAddr>().is_err() => {
            errors.push(cluster_ip.invalid("must be empty, 'None', or a valid IP address"));
        }
        _ => {
            let first = spec.items("clusterIPs");
            if first.first().is_some_and(|first| first.text() != cluster_ip.text()) {
                errors.push(spec.key("clusterIPs").invalid("first value must match `clusterIP`"));
            }
        }
    }
    for ip in spec.items("externalIPs") {
        ip.require(non_special, errors);
    }
}

fn validate_ports(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let all = spec.items("ports");
    let ports_are_optional = spec.text_of("type") == "ExternalName" || spec.text_of("clusterIP") == "None";
    if all.is_empty() && !ports_are_optional {
        errors.push(spec.key("ports").required(""));
    }
    let (mut names, mut seen, mut node_ports) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for port in &all {
        validate_port_name(port, all.len() > 1, &mut names, errors);
        let protocol = port.text_of("protocol");
        validate_port_numbers(port, errors);
        let number = port.key("port").int().unwrap_or_default();
        if !seen.insert((number, protocol)) {
            let reported = serde_json::json!({"port": number, "protocol": protocol});
            errors.push(<FieldRef>::new(port.path.clone(), Some(&reported)).duplicate());
        }
        let node_port = port.key("nodePort");
        let requested = node_port.int().unwrap_or_default();
        if requested == 0 {
            continue;
        }
        if spec.text_of("type") == "ClusterIP" {
            errors.push(node_port.forbidden("may not be used when `type` is 'ClusterIP'"));
        } else if !NODE_PORTS.contains(&requested) {
            errors.push(
                node_port.invalid(
                    "provided port is not in the valid range. The range of valid ports is 30000-32767",
                ),
            );
        } else if !node_ports.insert((requested, protocol)) {
            errors.push(node_port.duplicate());
        }
    }
}

fn validate_port_name<'a>(
    port: &FieldRef<'a>,
    needed: bool,
    names: &mut BTreeSet<&'a str>,
    errors: &mut Vec<FieldError>,
) {
    let name_field = port.key("name");
    if name_field.is_empty() {
        if needed {
            errors.push(name_field.required(""));
        }
        return;
    }
    name_field.validate(name::dns_label, errors);
    if !names.insert(name_field.text()) {
        errors.push(name_field.duplicate());
    }
}

fn validate_port_numbers(port: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let number = port.key("port");
    match number.int() {
        None => errors.push(number.required("")),
        Some(_) => number.validate_port(errors),
    }
    port.key("protocol").require_one_of(&["SCTP", "TCP", "UDP"], errors);
    port.key("targetPort").validate_port_or_name(errors);
}

fn validate_policies(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let external = spec.key("externalTrafficPolicy");
    if !external.is_empty() && !spec.map().is_some_and(is_externally_accessible) {
        errors.push(external.invalid("may only be set for externally-accessible services"));
    }
    external.validate_one_of(&["Cluster", "Local"], errors);
    spec.key("internalTrafficPolicy").validate_one_of(&["Cluster", "Local"], errors);
    spec.key("ipFamilyPolicy")
        .validate_one_of(&["SingleStack", "PreferDualStack", "RequireDualStack"], errors);
    for family in spec.items("ipFamilies") {
        family.validate_one_of(&["IPv4", "IPv6"], errors);
    }
}
