//! NetworkPolicies.

use serde_json::{Value, json};
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use super::cell_format::or_none;
use super::defaults::{items_mut, set_default, set_default_if_empty, spec};
use super::pod_template::validate_label_selector;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of NetworkPolicies.
pub(crate) struct NetworkPolicy;

impl Strategy for NetworkPolicy {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        // A policy with egress rules also has the type `Egress`.
        let has_egress = spec.get("egress").and_then(Value::as_array).is_some_and(|rules| !rules.is_empty());
        set_default_if_empty(
            spec,
            "policyTypes",
            if has_egress { json!(["Ingress", "Egress"]) } else { json!(["Ingress"]) },
        );
        for direction in ["ingress", "egress"] {
            for rule in items_mut(spec, direction) {
                items_mut(rule, "ports").for_each(|port| set_default(port, "protocol", "TCP"));
            }
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        validate_label_selector(&spec.key("podSelector"), &mut errors);
        for kind in spec.items("policyTypes") {
            kind.require_one_of(&["Egress", "Ingress"], &mut errors);
        }
        for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
            for rule in spec.items(direction) {
                validate_ports(&rule, &mut errors);
                rule.items(peers).iter().for_each(|peer| validate_peer(peer, &mut errors));
            }
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("POD-SELECTOR")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let selector = object.get(&["spec", "podSelector"]).map(LabelSelector::from_object);
        let text = selector.unwrap_or_default().to_string();
        vec![or_none(&text)]
    }
}

fn validate_ports(rule: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for port in rule.items("ports") {
        port.key("protocol").validate_one_of(&["SCTP", "TCP", "UDP"], errors);
        let number = port.key("port");
        if number.is_set() {
            number.validate_port_or_name(errors);
        }
        let end = port.key("endPort");
        end.validate_port(errors);
        if end.int().is_some_and(|end| number.int().is_none_or(|start| end < start)) {
            errors.push(end.invalid("must be greater than or equal to `port`"));
        }
    }
}

fn validate_peer(peer: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (block, pods, namespaces) =
        (peer.key("ipBlock"), peer.key("podSelector"), peer.key("namespaceSelector"));
    if block.is_set() && (pods.is_set() || namespaces.is_set()) {
        errors.push(peer.forbidden("may not specify both ipBlock and another peer"));
    } else if !block.is_set() && !pods.is_set() && !namespaces.is_set() {
        errors.push(peer.required("must specify a peer"));
    }
    validate_label_selector(&pods, errors);
    validate_label_selector(&namespaces, errors);
    if block.is_set() && block.key("cidr").is_empty() {
        errors.push(block.key("cidr").required(""));
    }
}
