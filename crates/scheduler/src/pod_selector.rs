//! A label selector whose cost does not depend on how many labels a pod has.

use serde_json::Value;
use xebec_api::selector::LabelSelector;

use crate::PodInfo;

/// A selector with the keys that it tests.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodSelector {
    selector: LabelSelector,
    keys: Vec<String>,
}

impl PodSelector {
    /// Converts `{matchLabels, matchExpressions}`.
    pub(crate) fn from_object(selector: &Value) -> Self {
        let labels = selector["matchLabels"].as_object().into_iter().flat_map(|labels| labels.keys());
        let expressions = selector["matchExpressions"].as_array().into_iter().flatten();
        let keys = labels.cloned().chain(expressions.filter_map(|it| it["key"].as_str().map(str::to_owned)));
        Self { selector: LabelSelector::from_object(selector), keys: keys.collect() }
    }

    pub(crate) fn matches(&self, pod: &PodInfo) -> bool {
        let tested = self.keys.iter().filter_map(|key| pod.labels.get_key_value(key));
        self.selector.matches_labels(tested.map(|(key, value)| (key.as_str(), value.as_str())))
    }

    /// A label that every matching pod has.
    pub(crate) fn required_label(&self) -> Option<(&str, &str)> {
        self.selector.exact().next()
    }
}
