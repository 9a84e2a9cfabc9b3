//! Bounds what a pod may ask of the scheduler. Each of its rules is tested against every node or many pods.
//!
//! A pod beyond a limit is unschedulable. If it is on a node already, its rules do not bind other pods.

use xebec_apimachinery::json_size::has_more_values;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::pod::spec;

use crate::pod_affinity_term::{AFFINITY, ANTI_AFFINITY};

/// Terms of pod affinity and anti-affinity, and topology spread constraints.
const MAX_TERMS: usize = 128;
/// JSON values in [`RULE_FIELDS`].
const MAX_RULE_VALUES: usize = 10_000;
const RULE_FIELDS: [Field<Object, Json>; 4] = [
    spec::AFFINITY.untyped(),
    spec::NODE_SELECTOR.untyped(),
    spec::TOLERATIONS.untyped(),
    spec::TOPOLOGY_SPREAD_CONSTRAINTS.untyped(),
];
const MAX_RESOURCES: usize = 128;
const MAX_HOST_PORTS: usize = 2000;

/// The limit that a pod exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OversizedPod {
    /// Too many terms that select pods.
    #[error(
        "the pod has more than {MAX_TERMS} pod affinity terms and topology spread constraints: use fewer"
    )]
    Terms,
    /// Too many keys and values in all rules.
    #[error(
        "the pod has more than {MAX_RULE_VALUES} values in affinity, nodeSelector, tolerations and \
         topologySpreadConstraints: use fewer"
    )]
    RuleValues,
    /// Too many kinds of requested resources.
    #[error("the pod has more than {MAX_RESOURCES} kinds of requested resources: use fewer")]
    Resources,
    /// Too many host ports.
    #[error("the pod has more than {MAX_HOST_PORTS} host ports: use fewer")]
    HostPorts,
}

impl OversizedPod {
    pub(crate) fn from_rules(pod: &Object) -> Option<Self> {
        let terms = AFFINITY.count_terms(pod) + ANTI_AFFINITY.count_terms(pod);
        if terms + spec::TOPOLOGY_SPREAD_CONSTRAINTS.get(pod).len() > MAX_TERMS {
            return Some(Self::Terms);
        }
        let fields = RULE_FIELDS.into_iter().filter_map(|field| field.json(pod));
        has_more_values(fields, MAX_RULE_VALUES).then_some(Self::RuleValues)
    }

    pub(crate) fn from_needs(resources: usize, host_ports: usize) -> Option<Self> {
        (resources > MAX_RESOURCES)
            .then_some(Self::Resources)
            .or((host_ports > MAX_HOST_PORTS).then_some(Self::HostPorts))
    }
}
