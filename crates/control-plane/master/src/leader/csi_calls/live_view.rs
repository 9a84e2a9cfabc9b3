//! The newest state, as the plans of CSI calls see it.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use xebec_apimachinery::object::Object;
use xebec_controllers::ObjectKey;
use xebec_controllers::csi::{CsiView, clone_source};
use xebec_model::volume_attachment;
use xebec_state::Key;

use crate::leader::LeaderTerm;
use crate::leader::state_changes::ObjectChange;

const ATTACHMENTS: &str = "storage.k8s.io/volumeattachments";
const CLAIMS: &str = "persistentvolumeclaims";

/// Reads each object when it is asked for.
pub(super) struct LiveView<'a> {
    term: &'a LeaderTerm,
    /// The volume and the name of each VolumeAttachment.
    attachments: ReferenceIndex<String>,
    /// The source and the name of each claim that is a clone.
    clones: ReferenceIndex<ObjectKey>,
}

impl<'a> LiveView<'a> {
    pub(super) fn new(term: &'a LeaderTerm) -> Self {
        Self { term, attachments: ReferenceIndex(Mutex::default()), clones: ReferenceIndex(Mutex::default()) }
    }

    pub(super) fn apply_change(&self, change: &ObjectChange) {
        if *change.resource == *ATTACHMENTS {
            self.attachments.apply_change(attached_volume(&change.object).to_owned(), change);
        } else if *change.resource == *CLAIMS
            && let Some(source) = clone_source::key(&change.object)
        {
            self.clones.apply_change(source, change);
        }
    }
}

/// The names of objects by what they refer to. An object that was replaced at once has no change for its deletion,
/// so the caller tests each.
struct ReferenceIndex<T>(Mutex<BTreeSet<(T, String)>>);

impl<T: Clone + Ord> ReferenceIndex<T> {
    fn apply_change(&self, target: T, change: &ObjectChange) {
        let mut references = self.lock();
        let entry = (target, change.object.name().to_owned());
        if change.deleted {
            references.remove(&entry)
        } else {
            references.insert(entry)
        };
    }

    fn names(&self, target: &T) -> Vec<String> {
        let references = self.lock();
        let own = references.range((target.clone(), String::new())..).take_while(|entry| entry.0 == *target);
        own.map(|(_, name)| name.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<(T, String)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CsiView for LiveView<'_> {
    fn find(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.term.objects.read(self.term.context.api.state().get(&Key::new(resource, namespace, name))?)
    }

    fn keys(&self, resource: &str, namespace: Option<&str>) -> Vec<ObjectKey> {
        let state = self.term.context.api.state();
        state
            .list(resource, namespace)
            .map(|(namespace, name, _)| ObjectKey::new(resource, &**namespace, &**name))
            .collect()
    }

    fn has_attachment(&self, volume: &str) -> bool {
        let names = self.attachments.names(&volume.to_owned());
        names
            .iter()
            .filter_map(|name| self.find(ATTACHMENTS, "", name))
            .any(|found| attached_volume(&found) == volume)
    }

    fn clones_of(&self, source: &ObjectKey) -> Vec<Object> {
        self.clones
            .names(source)
            .iter()
            .filter_map(|name| self.find(CLAIMS, &source.namespace, name))
            .collect()
    }
}

fn attached_volume(attachment: &Object) -> &str {
    volume_attachment::spec::source::PERSISTENT_VOLUME_NAME.get(attachment)
}
