//! The newest state, as the plans of CSI calls see it.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use xebec_api::object::Object;
use xebec_controllers::ObjectKey;
use xebec_controllers::csi::CsiView;
use xebec_model::volume_attachment;
use xebec_state::Key;

use crate::leader::LeaderTerm;
use crate::leader::state_changes::ObjectChange;

const ATTACHMENTS: &str = "storage.k8s.io/volumeattachments";

/// Reads each object when it is asked for.
pub(super) struct LiveView<'a> {
    term: &'a LeaderTerm,
    /// The volume and the name of each VolumeAttachment.
    attachments: Mutex<BTreeSet<(String, String)>>,
}

impl<'a> LiveView<'a> {
    pub(super) fn new(term: &'a LeaderTerm) -> Self {
        Self { term, attachments: Mutex::default() }
    }

    pub(super) fn apply_change(&self, change: &ObjectChange) {
        if *change.resource == *ATTACHMENTS {
            let entry = (attached_volume(&change.object).to_owned(), change.object.name().to_owned());
            if change.deleted {
                self.attachments().remove(&entry)
            } else {
                self.attachments().insert(entry)
            };
        }
    }

    fn attachments(&self) -> MutexGuard<'_, BTreeSet<(String, String)>> {
        self.attachments.lock().unwrap_or_else(PoisonError::into_inner)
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
        let attachments = self.attachments();
        let own =
            attachments.range((volume.to_owned(), String::new())..).take_while(|entry| entry.0 == volume);
        // An attachment that was replaced at once has no change for its deletion.
        own.filter_map(|(_, name)| self.find(ATTACHMENTS, "", name))
            .any(|found| attached_volume(&found) == volume)
    }
}

fn attached_volume(attachment: &Object) -> &str {
    volume_attachment::spec::source::PERSISTENT_VOLUME_NAME.get(attachment)
}
