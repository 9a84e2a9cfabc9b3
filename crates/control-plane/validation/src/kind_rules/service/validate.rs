//! Validates Services.

use std::collections::BTreeSet;
use std::net::IpAddr;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::service::{has_node_ports, is_externally_accessible};
use xebec_model::dns_settings::{FORWARDERS, NAMES, is_dns_service, parse_forwarders, parse_names};
use xebec_model::trusted_proxies::{TRUSTED_PROXIES, TrustedProxies};
use xebec_model::{
    ServicePort, ServiceSpec, ServiceType, built_in_ingress, object, service, service_port,
    service_spec as spec,
};

use crate::address::non_special;
use crate::field_ref::FieldRef;
use crate::metadata;

/// All violations of a Service.
pub(super) fn service(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(object, service::SPEC);
    let mut errors = Vec::new();
    spec.at(spec::TYPE).require_choice(&mut errors);
    validate_addresses(object, &spec, &mut errors);
    validate_ports(&spec, &mut errors);
    metadata::validate_labels(&spec.at(spec::SELECTOR), &mut errors);
    spec.at(spec::SESSION_AFFINITY).require_choice(&mut errors);
    let timeout = spec.at(spec::session_affinity_config::client_ip::TIMEOUT_SECONDS);
    if timeout.int().is_some_and(|seconds| !(1..=86_400).contains(&seconds)) {
        errors.push(timeout.invalid("must be greater than 0 and less than 86400"));
    }
    validate_policies(object, &spec, &mut errors);
    let proxies = FieldRef::in_object(object, object::metadata::ANNOTATIONS).key(TRUSTED_PROXIES);
    if let Err(error) = proxies.text().parse::<TrustedProxies>() {
        errors.push(proxies.invalid(&error.to_string()));
    }
    if is_dns_service(object.namespace(), object.name()) {
        validate_dns_settings(object, &mut errors);
    }
    for key in built_in_ingress::USER_SWITCHES {
        let switch = FieldRef::in_object(object, object::metadata::ANNOTATIONS).key(key);
        if !matches!(switch.text(), "" | "true" | "false") {
            errors.push(switch.invalid("must be \"true\" or \"false\""));
        }
    }
    errors
}

fn validate_dns_settings(service: &Object, errors: &mut Vec<FieldError>) {
    let [names, forwarders] =
        [NAMES, FORWARDERS].map(|key| FieldRef::in_object(service, object::metadata::ANNOTATIONS).key(key));
    errors.extend(parse_names(names.text()).err().map(|error| names.invalid(&error.to_string())));
    let leads_back = |address: IpAddr| {
        address.is_loopback()
            || address.is_unspecified()
            || service::spec::CLUSTER_IP.get(service).parse() == Ok(address)
    };
    match parse_forwarders(forwarders.text()) {
        Err(error) => errors.push(forwarders.invalid(&error.to_string())),
        Ok(zones) => {
            errors.extend(zones.values().flatten().find(|server| leads_back(server.ip())).map(|server| {
                forwarders.invalid(&format!("{server} leads back to the cluster's DNS: name another server"))
            }))
        }
    }
}

fn validate_addresses(service: &Object, spec: &FieldRef<'_, ServiceSpec>, errors: &mut Vec<FieldError>) {
    let kind = spec.text_of(spec::TYPE);
    let cluster_ip = spec.at(spec::CLUSTER_IP);
    if spec::TYPE.is(spec.part(), ServiceType::ExternalName) {
        spec.at(spec::EXTERNAL_NAME).require(name::absolute_dns_subdomain, errors);
        if !matches!(cluster_ip.text(), "" | "None") {
            errors.push(cluster_ip.forbidden("may not be set when `type` is 'ExternalName'"));
        }
        return;
    }
    match cluster_ip.text() {
        "" => {}
        "None" if has_node_ports(service) => {
            errors.push(cluster_ip.invalid(&format!("may not be set to 'None' for {kind} services")));
        }
        "None" => {}
        text if text.parse::<IpAddr>().is_err() => {
            errors.push(cluster_ip.invalid("must be empty, 'None', or a valid IP address"));
        }
        _ => {
            let first = spec.items(spec::CLUSTER_IPS);
            if first.first().is_some_and(|first| first.text() != cluster_ip.text()) {
                errors.push(spec.at(spec::CLUSTER_IPS).invalid("first value must match `clusterIP`"));
            }
        }
    }
    for ip in spec.items(spec::EXTERNAL_IPS) {
        ip.require(non_special, errors);
    }
}

fn validate_ports(spec: &FieldRef<'_, ServiceSpec>, errors: &mut Vec<FieldError>) {
    let all = spec.items(spec::PORTS);
    let ports_are_optional =
        spec::TYPE.is(spec.part(), ServiceType::ExternalName) || spec.get(spec::CLUSTER_IP) == "None";
    if all.is_empty() && !ports_are_optional {
        errors.push(spec.at(spec::PORTS).required(""));
    }
    let mut names = BTreeSet::new();
    let mut seen = BTreeSet::new();
    let mut node_ports = BTreeSet::new();
    for port in &all {
        validate_port_name(port, all.len() > 1, &mut names, errors);
        let protocol = port.text_of(service_port::PROTOCOL);
        validate_port_numbers(port, errors);
        let number = port.get(service_port::PORT);
        if !seen.insert((number, protocol)) {
            let reported = xebec_json::json!({"port": number, "protocol": protocol});
            errors.push(<FieldRef>::new(port.path.clone(), Some(&reported)).duplicate());
        }
        let node_port = port.at(service_port::NODE_PORT);
        let requested = node_port.int().unwrap_or_default();
        if requested == 0 {
            continue;
        }
        if spec::TYPE.is(spec.part(), ServiceType::ClusterIp) {
            errors.push(node_port.forbidden("may not be used when `type` is 'ClusterIP'"));
        } else if u16::try_from(requested).is_err() {
            errors.push(node_port.invalid("must be between 1 and 65535, inclusive"));
        } else if !node_ports.insert((requested, protocol)) {
            errors.push(node_port.duplicate());
        }
    }
}

fn validate_port_name<'a>(
    port: &FieldRef<'a, ServicePort>,
    needed: bool,
    names: &mut BTreeSet<&'a str>,
    errors: &mut Vec<FieldError>,
) {
    let name_field = port.at(service_port::NAME);
    if name_field.is_empty() {
        if needed {
            errors.push(name_field.required(""));
        }
        return;
    }
    name_field.validate(name::dns_label, errors);
    name_field.reject_duplicate(names, errors);
}

fn validate_port_numbers(port: &FieldRef<'_, ServicePort>, errors: &mut Vec<FieldError>) {
    port.at(service_port::PORT).require_port(errors);
    port.at(service_port::PROTOCOL).require_choice(errors);
    port.at(service_port::TARGET_PORT).validate_port_or_name(errors);
}

fn validate_policies(service: &Object, spec: &FieldRef<'_, ServiceSpec>, errors: &mut Vec<FieldError>) {
    let external = spec.at(spec::EXTERNAL_TRAFFIC_POLICY);
    if !external.is_empty() && !is_externally_accessible(service) {
        errors.push(external.invalid("may only be set for externally-accessible services"));
    }
    external.validate_choice(errors);
    spec.at(spec::INTERNAL_TRAFFIC_POLICY).validate_choice(errors);
    spec.at(spec::IP_FAMILY_POLICY)
        .validate_one_of(&["SingleStack", "PreferDualStack", "RequireDualStack"], errors);
    for family in spec.items(spec::IP_FAMILIES) {
        family.validate_one_of(&["IPv4", "IPv6"], errors);
    }
}
