//! Finds the placed pods that matter to one pod, so that placing it does not visit all others.
//!
//! The index keeps only hashes of what it is asked for. A lookup may therefore find too many pods, and its
//! caller tests each.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use crate::pod_selector::PodSelector;
use crate::{NamespacedName, PodInfo};

/// A property by which pods are found.
#[derive(Clone, Copy, Hash)]
pub(crate) enum PodLookup<'a> {
    /// Pods with this label. `None` finds every pod.
    Labeled(Option<(&'a str, &'a str)>),
    /// Pods with an affinity term that requires this label, or that requires no certain label.
    Selecting(Option<(&'a str, &'a str)>),
    /// Pods that use this PersistentVolumeClaim.
    Using(&'a NamespacedName),
}

impl<'a> PodLookup<'a> {
    /// Finds the pods that a selector may match.
    pub(crate) fn selected_by(selector: &'a PodSelector) -> Self {
        Self::Labeled(selector.required_label())
    }

    /// Finds the pods with an affinity term that may match this pod.
    pub(crate) fn selecting(pod: &'a PodInfo) -> impl Iterator<Item = Self> {
        labels_and_none(pod).map(Self::Selecting)
    }

    fn digest(self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}

/// A pod that is bound to a node or holds room on it.
#[derive(Debug)]
pub(super) struct PlacedPod {
    id: u64,
    pub(super) node: String,
    pub(super) pod: Arc<PodInfo>,
}

#[derive(Debug, Default)]
pub(super) struct PodIndex {
    by_name: BTreeMap<NamespacedName, Arc<PlacedPod>>,
    /// By the digest of a lookup and the ID of the pod.
    by_lookup: BTreeMap<(u64, u64), Arc<PlacedPod>>,
    last_id: u64,
}

impl PodIndex {
    pub(super) fn get(&self, key: &NamespacedName) -> Option<&PlacedPod> {
        self.by_name.get(key).map(Arc::as_ref)
    }

    pub(super) fn insert(&mut self, node: &str, pod: Arc<PodInfo>) {
        self.last_id += 1;
        let placed = Arc::new(PlacedPod { id: self.last_id, node: node.to_owned(), pod });
        for lookup in lookups_of(&placed.pod) {
            self.by_lookup.insert((lookup.digest(), placed.id), placed.clone());
        }
        let earlier = self.by_name.insert(placed.pod.key(), placed);
        debug_assert!(earlier.is_none(), "a pod has one place");
    }

    pub(super) fn remove(&mut self, key: &NamespacedName) -> Option<Arc<PlacedPod>> {
        let placed = self.by_name.remove(key)?;
        for lookup in lookups_of(&placed.pod) {
            self.by_lookup.remove(&(lookup.digest(), placed.id));
        }
        Some(placed)
    }

    pub(super) fn find<'a>(&self, lookups: impl IntoIterator<Item = PodLookup<'a>>) -> Vec<&PlacedPod> {
        let mut found = Vec::new();
        for digest in lookups.into_iter().map(PodLookup::digest) {
            found.extend(self.by_lookup.range((digest, 0)..=(digest, u64::MAX)).map(|(_, it)| it.as_ref()));
        }
        found.sort_by_key(|placed| placed.id);
        found.dedup_by_key(|placed| placed.id);
        found
    }
}

/// The lookups that find a pod.
fn lookups_of(pod: &PodInfo) -> impl Iterator<Item = PodLookup<'_>> {
    let preferred = pod.preferred_affinity.iter().map(|(_, term)| term);
    let terms = pod.required_affinity.iter().chain(&pod.required_anti_affinity).chain(preferred);
    let selectors = terms.filter_map(|term| term.selector.as_ref());
    labels_and_none(pod)
        .map(PodLookup::Labeled)
        .chain(selectors.map(|selector| PodLookup::Selecting(selector.required_label())))
        .chain(pod.volume_claims.iter().map(|claim| PodLookup::Using(&claim.key)))
}

fn labels_and_none(pod: &PodInfo) -> impl Iterator<Item = Option<(&str, &str)>> {
    pod.labels.iter().map(|(key, value)| Some((key.as_str(), value.as_str()))).chain([None])
}
