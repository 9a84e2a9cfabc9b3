//! A label selector whose cost does not depend on how many labels a pod has.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::json;
use xebec_model::label_selector_spec::{MATCH_EXPRESSIONS, MATCH_LABELS};
use xebec_model::{LabelSelectorSpec, label_selector_requirement, object};

use crate::PodInfo;

/// A selector with the keys that it tests.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodSelector {
    selector: LabelSelector,
    keys: Vec<String>,
}

impl PodSelector {
    pub(crate) fn new(selector: &LabelSelectorSpec) -> Self {
        let expression_keys =
            MATCH_EXPRESSIONS.get(selector).filter_map(|it| label_selector_requirement::KEY.find(it));
        let keys = MATCH_LABELS.get(selector).keys().chain(expression_keys);
        Self { selector: selector.parse(), keys: keys.map(str::to_owned).collect() }
    }

    /// A selector that also compares labels with those of `pod`. The keys in `same` must have the value that
    /// `pod` has, and those in `different` must not.
    pub(crate) fn narrowed<'a>(
        selector: &LabelSelectorSpec,
        pod: &Object,
        same: impl IntoIterator<Item = &'a str>,
        different: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        let mut selector = selector.clone();
        let same = same.into_iter().map(|key| (key, "In"));
        for (key, operator) in same.chain(different.into_iter().map(|key| (key, "NotIn"))) {
            if let Some(value) = object::metadata::LABELS.get(pod).json(key) {
                MATCH_EXPRESSIONS
                    .push(&mut selector, json!({"key": key, "operator": operator, "values": [value]}));
            }
        }
        Self::new(&selector)
    }

    pub(crate) fn matches(&self, pod: &PodInfo) -> bool {
        self.selector.matches_labels(self.keys.iter().filter_map(|key| Some((key.as_str(), pod.label(key)?))))
    }

    /// A label that every matching pod has.
    pub(crate) fn required_label(&self) -> Option<(&str, &str)> {
        self.selector.exact().next()
    }
}
