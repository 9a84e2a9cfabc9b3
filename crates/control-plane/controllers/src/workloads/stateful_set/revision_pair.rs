//! The two revisions from which a StatefulSet creates pods.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::ordinals::updated_ordinals;
use xebec_model::stateful_set::status;

use super::members::SetMembers;
use crate::plan::Plan;
use crate::resources::CONTROLLER_REVISIONS;
use crate::view::ClusterView;
use crate::workloads::controller_revisions::{self, hash_label};

/// The revisions differ during a rollout.
pub(super) struct RevisionPair {
    /// The last revision that was rolled out to all pods.
    current: Object,
    /// The revision of the set's template.
    update: Object,
}

impl RevisionPair {
    /// Updates the history, and names both revisions in the status of `new`. `None` after a name collision.
    pub(super) fn sync(
        view: &dyn ClusterView,
        members: &SetMembers<'_>,
        new: &mut Object,
        plan: &mut Plan,
    ) -> Option<Self> {
        let set = members.set;
        let current_name = status::CURRENT_REVISION.get(set);
        let names: BTreeSet<String> = members.pods.values().map(hash_label).collect();
        let in_use = |revision: &Object| revision.name() == current_name || names.contains(revision.name());
        let update = controller_revisions::sync(view, new, &in_use, plan)?;
        let current = view
            .get(CONTROLLER_REVISIONS, set.namespace(), current_name)
            .filter(|revision| revision.controller_uid() == Some(set.uid()))
            .unwrap_or_else(|| update.clone());
        status::CURRENT_REVISION.set(new, current.name());
        status::UPDATE_REVISION.set(new, update.name());
        Some(Self { current, update })
    }

    pub(super) fn update_name(&self) -> &str {
        self.update.name()
    }

    /// The revision of a new pod. Pods below the partition come back as they were.
    pub(super) fn for_ordinal(&self, set: &Object, ordinal: i64) -> &Object {
        if updated_ordinals(set).contains(&ordinal) { &self.update } else { &self.current }
    }
}
