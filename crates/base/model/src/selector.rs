//! Parses the label selectors in specs.

use xebec_apimachinery::selector::LabelSelector;

use crate::LabelSelectorSpec;

impl LabelSelectorSpec {
    /// The selector for matching. One that is not set matches everything.
    #[must_use]
    pub fn parse(&self) -> LabelSelector {
        LabelSelector::from_object(self.json())
    }
}
