//! [`RemainingContent`]: what holds a terminating namespace. The API server counts the aggregated kinds,
//! and the Namespace controller all others.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_model::object;

/// The objects that are left in a namespace, and the failures that may hide more.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemainingContent {
    /// The number of objects by `PLURAL.GROUP`.
    pub objects: BTreeMap<String, usize>,
    /// The number of objects by finalizer.
    pub finalizers: BTreeMap<String, usize>,
    /// Each `GROUP/VERSION` whose server does not list its kinds.
    pub stale_versions: BTreeSet<String>,
    /// Why objects could not be deleted.
    pub failures: BTreeSet<String>,
}

impl RemainingContent {
    /// Counts a remaining object.
    pub fn count(&mut self, group: &str, plural: &str, object: &Object) {
        *self.objects.entry(format!("{plural}.{group}")).or_default() += 1;
        for finalizer in object::metadata::FINALIZERS.get(object) {
            *self.finalizers.entry(finalizer.to_owned()).or_default() += 1;
        }
    }

    /// Whether nothing holds the namespace.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty() && self.stale_versions.is_empty() && self.failures.is_empty()
    }
}
