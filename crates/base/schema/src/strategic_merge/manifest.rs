//! Reads the current and the previous manifest of `kubectl apply` from the annotation in which it
//! stores them.
//!
//! They are used only where a patch is ambiguous, see [`super::shared_keys`].

use xebec_apimachinery::object::{LAST_APPLIED, MAX_ANNOTATIONS_BYTES};
use xebec_json::{Map, Value};

use super::PatchError;
use super::indexed_list::ListIndex;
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

/// The items of one list in both manifests.
pub(super) struct ManifestItems<'m> {
    pub(super) previous: ListIndex<'m>,
    pub(super) current: ListIndex<'m>,
}

impl AppliedManifests {
    /// Reads the manifests. Only patches by `kubectl apply` have them.
    pub(super) fn read(object: &Map, patch: &Map) -> Self {
        let read = |map: &Map| {
            let text = map.get("metadata")?.get("annotations")?.get(LAST_APPLIED)?.as_str()?;
            // A longer one is refused later.
            (text.len() <= MAX_ANNOTATIONS_BYTES).then(|| xebec_json::parse(text.as_bytes()).ok())?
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

    /// The items of these lists.
    pub(super) fn items(self, identity: &'m ItemIdentity) -> Result<ManifestItems<'m>, PatchError> {
        let index = |list: Option<&'m Value>| {
            ListIndex::new(identity, list.and_then(Value::as_array).into_iter().flatten())
        };
        Ok(ManifestItems { previous: index(self.previous)?, current: index(self.current)? })
    }
}

impl<'m> ManifestItems<'m> {
    /// The values for an item.
    pub(super) fn item(&self, item: &Value) -> ManifestValues<'m> {
        let find = |list: &ListIndex<'m>| list.get(list.exact(item)?).copied();
        ManifestValues { previous: find(&self.previous), current: find(&self.current) }
    }
}
