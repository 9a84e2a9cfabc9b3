//! NetworkPolicies.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::field::Text;
use xebec_model::{
    NetworkPolicyPeer, NetworkPolicyPort, ip_block, network_policy,
    network_policy_egress_rule as egress_rule, network_policy_ingress_rule as ingress_rule,
    network_policy_peer as peer, network_policy_port as port, network_policy_spec as spec,
};

use super::pod_template::validate_label_selector;
use crate::Validation;
use crate::address::parse_range;
use crate::field_ref::FieldRef;

/// The validation of NetworkPolicies.
pub(crate) struct NetworkPolicy;

impl Validation for NetworkPolicy {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, network_policy::SPEC);
        let mut errors = Vec::new();
        validate_label_selector(&spec.at(spec::POD_SELECTOR), &mut errors);
        for kind in spec.items(spec::POLICY_TYPES) {
            kind.require_one_of(&["Egress", "Ingress"], &mut errors);
        }
        for rule in spec.items(spec::INGRESS) {
            validate_ports(rule.items(ingress_rule::PORTS), &mut errors);
            rule.items(ingress_rule::FROM).iter().for_each(|peer| validate_peer(peer, &mut errors));
        }
        for rule in spec.items(spec::EGRESS) {
            validate_ports(rule.items(egress_rule::PORTS), &mut errors);
            rule.items(egress_rule::TO).iter().for_each(|peer| validate_peer(peer, &mut errors));
        }
        errors
    }
}

fn validate_ports(ports: Vec<FieldRef<'_, NetworkPolicyPort>>, errors: &mut Vec<FieldError>) {
    for port in ports {
        port.at(port::PROTOCOL).validate_choice(errors);
        let number = port.at(port::PORT);
        if number.is_set() {
            number.validate_port_or_name(errors);
        }
        let end = port.at(port::END_PORT);
        end.validate_port(errors);
        if end.int().is_some_and(|end| number.int().is_none_or(|start| end < start)) {
            errors.push(end.invalid("must be greater than or equal to `port`"));
        }
    }
}

fn validate_peer(peer: &FieldRef<'_, NetworkPolicyPeer>, errors: &mut Vec<FieldError>) {
    let block = peer.at(peer::IP_BLOCK);
    let pods = peer.at(peer::POD_SELECTOR);
    let namespaces = peer.at(peer::NAMESPACE_SELECTOR);
    if block.is_set() && (pods.is_set() || namespaces.is_set()) {
        errors.push(peer.forbidden("may not specify both ipBlock and another peer"));
    } else if !block.is_set() && !pods.is_set() && !namespaces.is_set() {
        errors.push(peer.required("must specify a peer"));
    }
    validate_label_selector(&pods, errors);
    validate_label_selector(&namespaces, errors);
    if block.is_set() {
        validate_block(&block.at(ip_block::CIDR), &block.items(ip_block::EXCEPT), errors);
    }
}

fn validate_block(
    cidr: &FieldRef<'_, Text>,
    exceptions: &[FieldRef<'_, Text>],
    errors: &mut Vec<FieldError>,
) {
    let unreadable = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    let Some(whole) = parse_range(cidr.text()) else {
        return errors.push(if cidr.is_empty() { cidr.required("") } else { cidr.invalid(unreadable) });
    };
    for exception in exceptions {
        match parse_range(exception.text()) {
            Some(part) if whole.contains(&part) && part.prefix_len() > whole.prefix_len() => {}
            Some(_) => errors.push(exception.invalid("must be a strict subset of `cidr`")),
            None => errors.push(exception.invalid(unreadable)),
        }
    }
}
