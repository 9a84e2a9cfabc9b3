//! Keeps the ingress's watch to the Secrets that are named now. A Secret enters and leaves it as if it were created
//! and deleted.
//!
//! A revision does not tell which names its client has seen. So a resumed watch begins with none, and sends the
//! state of each named Secret again. The client keeps, unused, a Secret that lost its name between two watches.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::NamespacedName;
use xebec_json::json;
use xebec_state::{Key, ObjectEntry, State};

use crate::authorizer::named_certificates::SecretNames;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::take_batch;
use crate::{StoredEvent, WatchKind};

pub(super) struct CertificateScope {
    names: SecretNames,
    unsent: Vec<StoredEvent>,
}

impl CertificateScope {
    pub(super) fn new(already_sent: SecretNames) -> Box<Self> {
        Box::new(Self { names: already_sent, unsent: Vec::new() })
    }

    pub(super) fn contains(&self, key: &Key) -> bool {
        self.names.contains(&(key.namespace.to_string(), key.name.to_string()))
    }

    /// Takes on the names of a state whose events the watcher has all read. Returns whether they differ.
    pub(super) fn follow(
        &mut self,
        names: SecretNames,
        state: &State,
        filter: &ObjectFilter,
    ) -> Result<bool, ApiError> {
        if SecretNames::ptr_eq(&names, &self.names) {
            return Ok(false);
        }
        for secret @ (namespace, name) in names
            .symmetric_difference(&self.names)
            .filter(|(namespace, name)| filter.matches_key(namespace, name))
        {
            self.unsent.push(match state.get(&Key::new(&filter.resource, namespace, name)) {
                Some(entry) if names.contains(secret) && filter.matches(entry)? => {
                    StoredEvent::new(WatchKind::Added, entry.clone())
                }
                _ => deletion(secret, state.revision()),
            });
        }
        self.names = names;
        Ok(!self.unsent.is_empty())
    }

    /// These come before any further event.
    pub(super) fn take_unsent(&mut self) -> Option<Vec<StoredEvent>> {
        let count = take_batch(self.unsent.iter().rev(), |event| event.entry.value.len()).len();
        (count > 0).then(|| self.unsent.split_off(self.unsent.len() - count))
    }
}

fn deletion((namespace, name): &NamespacedName, revision: u64) -> StoredEvent {
    let object =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": namespace}});
    StoredEvent::for_one_watcher(
        WatchKind::Deleted,
        ObjectEntry { value: object.to_string().into(), revision },
    )
}
