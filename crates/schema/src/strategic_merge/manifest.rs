//! Reads the current and the previous manifest of `kubectl apply` from the annotation in which it
//! stores them.
//!
//! They are used only where a patch is ambiguous, see [`super::shared_keys`].

use serde_json::{Map, Value};
use xebec_api::object::LAST_APPLIED;

use super::item_identity::ItemIdentity;

/// The previous and the current manifest, read from the object and the patch.
#[derive(Default)]
pub(super) struct AppliedManifests {
    previous: Option<Value>,
    current: Option<Value>,
}

/// The values of one field in both manifests.
#[derive(Clone, Copy, Default)]
pub(super) struct ManifestValues<'m> {
    /// The value in the previous manifest.
    pub(super) previous: Option<&'m Value>,
    /// The value in the current manifest.
    pub(super) current: Option<&'m Value>,
}

impl AppliedManifests {
    /// Reads the manifests. Only patches by `kubectl apply` have them.
    pub(super) fn read(object: &Map<String, Value>, patch: &Map<String, Value>) -> Self {
        let read = |map: &Map<String, Value>| {
            let text = map.get("metadata")?.get("annotations")?.get(LAST_APPLIED)?.as_str()?;
            serde_json::from_str(text).ok()
        };
        let current: Option<Value> = read(patch);
        Self { previous: current.as_ref().and_then(|_| read(object)), current }
    }

    /// The values for the whole object.
    pub(super) fn root(&self) -> ManifestValues<'_> {
        ManifestValues { previous: self.previous.as_ref(), current: self.current.as_ref() }
    }
}

impl<'m> ManifestValues<'m> {
    /// The values for a field.
    pub(super) fn field(self, name: &str) -> Self {
        let field = |value: Option<&'m Value>| value?.get(name);
        Self { previous: field(self.previous), current: field(self.current) }
    }

    /// The values for an item of a list.
    pub(super) fn item(self, identity: &ItemIdentity, item: &Value) -> Self {
        let find = |list: Option<&'m Value>| {
            list?.as_array()?.iter().find(|other| identity.all_keys_equal(other, item))
        };
        Self { previous: find(self.previous), current: find(self.current) }
    }
}
