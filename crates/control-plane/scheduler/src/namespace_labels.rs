//! The labels of namespaces, for the `namespaceSelector` of pod affinity terms.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;

/// The labels of every namespace, by its name.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamespaceLabels {
    labels: BTreeMap<String, BTreeMap<String, String>>,
}

impl NamespaceLabels {
    /// Takes in a change. Returns whether any labels differ.
    pub(crate) fn apply(&mut self, namespace: &Object, deleted: bool) -> bool {
        if deleted {
            return self.labels.remove(namespace.name()).is_some();
        }
        let labels: BTreeMap<String, String> =
            namespace.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        self.labels.insert(namespace.name().to_owned(), labels.clone()) != Some(labels)
    }

    /// Whether a selector matches the labels of this namespace. An empty selector matches any.
    pub(crate) fn selects(&self, selector: &LabelSelector, name: &str) -> bool {
        let labels = self.labels.get(name).into_iter().flatten();
        selector.matches_labels(labels.map(|(key, value)| (key.as_str(), value.as_str())))
    }
}
