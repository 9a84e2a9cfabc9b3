//! One term of a pod's affinity or anti-affinity. The rules are those of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/>.

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use crate::cache::PodLookup;
use crate::pod_selector::PodSelector;
use crate::{NamespaceLabels, PodInfo};

/// A parsed term, which is matched against many pods.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodAffinityTerm {
    /// The node label whose values define the domains.
    pub(crate) topology_key: String,
    /// `None` matches no pod.
    pub(crate) selector: Option<PodSelector>,
    namespaces: Vec<String>,
    namespace_selector: Option<LabelSelector>,
}

impl PodAffinityTerm {
    /// The required terms of `podAffinity` or `podAntiAffinity`.
    pub(crate) fn required_terms(pod: &Object, kind: &str) -> Vec<Self> {
        let path = ["spec", "affinity", kind, "requiredDuringSchedulingIgnoredDuringExecution"];
        let terms = pod.get(&path).and_then(Value::as_array).into_iter().flatten();
        terms.map(|term| Self::from_object(pod, term)).collect()
    }

    /// The preferred terms of `podAffinity` or `podAntiAffinity`, each with its weight.
    pub(crate) fn preferred_terms(pod: &Object, kind: &str) -> Vec<(i128, Self)> {
        let path = ["spec", "affinity", kind, "preferredDuringSchedulingIgnoredDuringExecution"];
        let terms = pod.get(&path).and_then(Value::as_array).into_iter().flatten();
        let weighted = terms.filter_map(|preference| {
            let weight = preference.get("weight").and_then(Value::as_i64)?;
            Some((i128::from(weight), Self::from_object(pod, preference.get("podAffinityTerm")?)))
        });
        weighted.collect()
    }

    fn from_object(pod: &Object, term: &Value) -> Self {
        let mut namespaces = string_list_field(term, "namespaces");
        let namespace_selector = term.get("namespaceSelector").filter(|selector| selector.is_object());
        if namespaces.is_empty() && namespace_selector.is_none() {
            namespaces.push(pod.namespace().to_owned());
        }
        Self {
            topology_key: string_field(term, "topologyKey"),
            selector: narrowed_selector(pod, term),
            namespaces,
            namespace_selector: namespace_selector.map(LabelSelector::from_object),
        }
    }

    /// Finds the pods that the term may match.
    pub(crate) fn lookup(&self) -> Option<PodLookup<'_>> {
        self.selector.as_ref().map(PodLookup::selected_by)
    }

    /// Whether the term matches this pod.
    pub(crate) fn selects(&self, pod: &PodInfo, namespaces: &NamespaceLabels) -> bool {
        let named = || self.namespaces.contains(&pod.namespace);
        let selected =
            |selector: &LabelSelector| selector.is_empty() || namespaces.selects(selector, &pod.namespace);
        pod.is_selected(self.selector.as_ref())
            && (named() || self.namespace_selector.as_ref().is_some_and(selected))
    }
}

/// The `labelSelector` of a term or constraint, extended by `matchLabelKeys` (pods with the same
/// value as this pod) and `mismatchLabelKeys` (pods with another value).
pub(crate) fn narrowed_selector(pod: &Object, term: &Value) -> Option<PodSelector> {
    let mut selector = term.get("labelSelector").filter(|selector| selector.is_object())?.clone();
    let list = selector.get("matchExpressions").and_then(Value::as_array).cloned();
    let mut expressions = list.unwrap_or_default();
    for (field, operator) in [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")] {
        for key in string_list_field(term, field) {
            if let Some(value) = pod.get(&["metadata", "labels", &key]) {
                expressions.push(json!({"key": key, "operator": operator, "values": [value]}));
            }
        }
    }
    selector["matchExpressions"] = expressions.into();
    Some(PodSelector::from_object(&selector))
}

pub(crate) fn string_field(value: &Value, field: &str) -> String {
    value.get(field).and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn string_list_field(value: &Value, field: &str) -> Vec<String> {
    let list = value.get(field).and_then(Value::as_array).into_iter().flatten();
    list.filter_map(Value::as_str).map(str::to_owned).collect()
}
