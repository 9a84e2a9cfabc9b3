//! Matches pods to nodes by `spec.nodeSelector` and node affinity, required and preferred, with the
//! rules of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/>.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;

use crate::pod::spec::affinity::node_affinity::{
    PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as PREFERRED,
    required_during_scheduling_ignored_during_execution as required,
};
use crate::storage_class::ALLOWED_TOPOLOGIES;
use crate::{
    NodeSelector, NodeSelectorOperator, TopologySelectorTerm, node_selector, node_selector_requirement,
    node_selector_term, pod, preferred_scheduling_term, topology_selector_label_requirement,
    topology_selector_term,
};

/// The node selector and affinity of a pod, parsed once and matched against many nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeAffinity {
    /// The labels that a node must have.
    selector: Vec<(String, String)>,
    /// The terms, of which one must match; `None` for no restriction.
    terms: Option<Vec<NodeSelectorTerm>>,
    /// The preferred terms, with their weights.
    preferred: Vec<(i64, NodeSelectorTerm)>,
}

/// A term matches if all of its requirements do. An empty term never matches.
#[derive(Clone, Debug, PartialEq, Eq)]
struct NodeSelectorTerm {
    expressions: Vec<NodeSelectorRequirement>,
    fields: Vec<NodeSelectorRequirement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct NodeSelectorRequirement {
    key: String,
    operator: Option<NodeSelectorOperator>,
    values: Vec<String>,
}

impl NodeAffinity {
    /// Parses the fields of a pod.
    #[must_use]
    pub fn from_pod(pod: &Object) -> Self {
        let preferred = PREFERRED.get(pod).filter_map(|term| {
            let preference = NodeSelectorTerm::parse(preferred_scheduling_term::PREFERENCE.find(term)?);
            Some((preferred_scheduling_term::WEIGHT.find(term)?, preference))
        });
        let selector = pod::spec::NODE_SELECTOR.get(pod);
        Self {
            selector: selector.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            terms: required::NODE_SELECTOR_TERMS
                .find(pod)
                .map(|terms| terms.map(NodeSelectorTerm::parse).collect()),
            preferred: preferred.collect(),
        }
    }

    /// Parses the node selector of a volume or a device.
    #[must_use]
    pub fn from_node_selector(selector: &NodeSelector) -> Self {
        let terms = node_selector::NODE_SELECTOR_TERMS.get(selector);
        Self { terms: Some(terms.map(NodeSelectorTerm::parse).collect()), ..Self::default() }
    }

    /// Parses the `allowedTopologies` of a StorageClass.
    #[must_use]
    pub fn from_storage_class(class: &Object) -> Self {
        let terms = Vec::from_iter(ALLOWED_TOPOLOGIES.get(class).map(NodeSelectorTerm::from_topology));
        Self { terms: (!terms.is_empty()).then_some(terms), ..Self::default() }
    }

    /// The node names that the terms require. `None` if a term does not restrict the name.
    #[must_use]
    pub fn names(&self) -> Option<BTreeSet<&str>> {
        let per_term: Option<Vec<BTreeSet<&str>>> =
            self.terms.as_ref()?.iter().map(NodeSelectorTerm::names).collect();
        Some(per_term?.into_iter().flatten().collect())
    }

    /// The preference for a node with this name and these labels: the sum of the weights of the
    /// preferred terms that match.
    #[must_use]
    pub fn preference(&self, name: &str, labels: &BTreeMap<String, String>) -> i64 {
        let matching = self.preferred.iter().filter(|(_, term)| term.matches(name, labels));
        matching.map(|(weight, _)| weight).sum()
    }

    /// Whether a node with this name and these labels matches.
    #[must_use]
    pub fn matches(&self, name: &str, labels: &BTreeMap<String, String>) -> bool {
        let selected = self.selector.iter().all(|(key, value)| labels.get(key) == Some(value));
        let mut terms = self.terms.iter().flatten();
        selected && (self.terms.is_none() || terms.any(|term| term.matches(name, labels)))
    }

    /// Whether a node matches.
    #[must_use]
    pub fn matches_node(&self, node: &Object) -> bool {
        let labels = node.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        self.matches(node.name(), &labels)
    }
}

impl NodeSelectorTerm {
    fn parse(term: &crate::NodeSelectorTerm) -> Self {
        let [expressions, fields] = [node_selector_term::MATCH_EXPRESSIONS, node_selector_term::MATCH_FIELDS]
            .map(|list| list.get(term).map(NodeSelectorRequirement::parse).collect());
        Self { expressions, fields }
    }

    fn from_topology(term: &TopologySelectorTerm) -> Self {
        let expressions =
            topology_selector_term::MATCH_LABEL_EXPRESSIONS.get(term).map(|label| NodeSelectorRequirement {
                key: topology_selector_label_requirement::KEY.get(label).to_owned(),
                operator: Some(NodeSelectorOperator::In),
                values: topology_selector_label_requirement::VALUES.get(label).map(str::to_owned).collect(),
            });
        Self { expressions: expressions.collect(), fields: Vec::new() }
    }

    fn names(&self) -> Option<BTreeSet<&str>> {
        let names = self
            .fields
            .iter()
            .filter(|field| field.key == "metadata.name" && field.operator == Some(NodeSelectorOperator::In));
        let names = names.map(|field| field.values.iter().map(String::as_str).collect::<BTreeSet<_>>());
        names.reduce(|a, b| a.intersection(&b).copied().collect())
    }

    fn matches(&self, name: &str, labels: &BTreeMap<String, String>) -> bool {
        let empty = self.expressions.is_empty() && self.fields.is_empty();
        let fields = |requirement: &NodeSelectorRequirement| {
            requirement.key == "metadata.name" && requirement.matches(Some(name))
        };
        let expressions = |requirement: &NodeSelectorRequirement| {
            requirement.matches(labels.get(&requirement.key).map(String::as_str))
        };
        !empty && self.expressions.iter().all(expressions) && self.fields.iter().all(fields)
    }
}

impl NodeSelectorRequirement {
    fn parse(requirement: &crate::NodeSelectorRequirement) -> Self {
        Self {
            key: node_selector_requirement::KEY.get(requirement).to_owned(),
            operator: node_selector_requirement::OPERATOR.find(requirement),
            values: node_selector_requirement::VALUES.get(requirement).map(str::to_owned).collect(),
        }
    }

    fn matches(&self, found: Option<&str>) -> bool {
        let listed = || found.is_some_and(|found| self.values.iter().any(|value| value == found));
        let Some(operator) = self.operator else { return false };
        match operator {
            NodeSelectorOperator::In => listed(),
            NodeSelectorOperator::NotIn => !listed(),
            NodeSelectorOperator::Exists => found.is_some(),
            NodeSelectorOperator::DoesNotExist => found.is_none(),
            NodeSelectorOperator::Gt => self.numbers(found).is_some_and(|(found, limit)| found > limit),
            NodeSelectorOperator::Lt => self.numbers(found).is_some_and(|(found, limit)| found < limit),
        }
    }

    fn numbers(&self, found: Option<&str>) -> Option<(i64, i64)> {
        Some((found?.parse().ok()?, self.values.first()?.parse().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn matches(spec: Value) -> bool {
        let mut pod = Object::default();
        pod.set(&["spec"], spec);
        let labels = [("disk", "ssd"), ("cores", "8")].map(|(k, v)| (k.to_owned(), v.to_owned()));
        NodeAffinity::from_pod(&pod).matches("n1", &labels.into())
    }

    fn term(term: Value) -> Value {
        let terms = json!({"nodeSelectorTerms": [{}, term]});
        json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
    }

    #[test]
    fn node_names_need_every_term_to_name_a_node() {
        let names = |terms: Value| {
            let mut pod = Object::default();
            let required = json!({"nodeSelectorTerms": terms});
            let path = ["spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"];
            pod.set(&path, required);
            NodeAffinity::from_pod(&pod).names().map(|names| names.into_iter().collect::<Vec<_>>().join(","))
        };
        let field = |values: &[&str]| json!({"key": "metadata.name", "operator": "In", "values": values});
        let one = json!({"matchFields": [field(&["a", "b"]), field(&["b", "c"])]});
        let other = json!({"matchFields": [field(&["d"])]});
        let by_label = json!({"matchExpressions": [{"key": "disk", "operator": "Exists"}]});
        assert_eq!(names(json!([one, other])).as_deref(), Some("b,d"));
        assert_eq!(names(json!([one, by_label])), None);
        assert_eq!(NodeAffinity::from_pod(&Object::default()).names(), None);
    }

    #[test]
    fn selectors_and_terms_follow_kubernetes() {
        let expression = |key: &str, operator: &str, values: &[&str]| {
            term(json!({"matchExpressions": [{"key": key, "operator": operator, "values": values}]}))
        };
        let field = |name: &str| {
            term(json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]}))
        };
        let matching = [
            json!({}),
            json!({"nodeSelector": {"disk": "ssd"}}),
            expression("disk", "In", &["hdd", "ssd"]),
            expression("disk", "Exists", &[]),
            expression("gpu", "DoesNotExist", &[]),
            expression("gpu", "NotIn", &["a"]),
            expression("cores", "Gt", &["4"]),
            field("n1"),
        ];
        let not_matching = [
            json!({"nodeSelector": {"disk": "hdd"}}),
            expression("disk", "NotIn", &["ssd"]),
            expression("cores", "Lt", &["4"]),
            expression("disk", "Gt", &["4"]),
            field("n2"),
            term(json!({})),
        ];
        assert_eq!((matching.map(matches), not_matching.map(matches)), ([true; 8], [false; 6]));
    }
}
