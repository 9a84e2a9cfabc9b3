//! NetworkPolicies.

use xebec_apimachinery::object::Object;
use xebec_model::{
    NetworkPolicyPort, Protocol, network_policy, network_policy_egress_rule as egress_rule,
    network_policy_ingress_rule as ingress_rule, network_policy_port as port, network_policy_spec as spec,
};

use super::cell_format::or_none;
use crate::resource::{Column, Strategy};

/// The strategy of NetworkPolicies.
pub(crate) struct NetworkPolicy;

impl Strategy for NetworkPolicy {
    fn default_fields(&self, object: &mut Object) {
        let spec = network_policy::SPEC.ensure(object);
        if spec::POLICY_TYPES.get(spec).is_empty() {
            // A policy with egress rules also has the type `Egress`.
            let has_egress = !spec::EGRESS.get(spec).is_empty();
            spec::POLICY_TYPES
                .set(spec, if has_egress { vec!["Ingress", "Egress"] } else { vec!["Ingress"] });
        }
        let default_port = |port: &mut NetworkPolicyPort| port::PROTOCOL.set_default(port, Protocol::Tcp);
        spec::INGRESS
            .items_mut(spec)
            .flat_map(|rule| ingress_rule::PORTS.items_mut(rule))
            .for_each(default_port);
        spec::EGRESS
            .items_mut(spec)
            .flat_map(|rule| egress_rule::PORTS.items_mut(rule))
            .for_each(default_port);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let selector = network_policy::spec::POD_SELECTOR.get(object).parse();
        vec![Column::new("POD-SELECTOR", or_none(&selector.to_string()))]
    }
}
