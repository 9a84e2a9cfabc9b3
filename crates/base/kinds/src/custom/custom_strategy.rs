//! The strategy of custom kinds: every rule comes from the definition.

use std::sync::Arc;

use xebec_apimachinery::json_path::scalar;
use xebec_apimachinery::object::Object;

use super::{CustomVersion, VersionSchema, split_path};
use crate::resource::{DefaultStrategy, Strategy};

pub(super) struct CustomStrategy {
    schema: Arc<VersionSchema>,
    selectable_fields: Vec<String>,
    has_status: bool,
}

impl CustomStrategy {
    pub(super) fn new(version: &CustomVersion, has_status: bool) -> Self {
        let schema = version.schema.clone();
        Self { schema, selectable_fields: version.selectable_fields.clone(), has_status }
    }
}

impl Strategy for CustomStrategy {
    fn default_fields(&self, object: &mut Object) {
        self.schema.apply_defaults(object);
    }

    /// Without the subresource, `status` is a field like any other.
    fn counts_for_generation(&self, field: &str) -> bool {
        if field == "status" { !self.has_status } else { DefaultStrategy.counts_for_generation(field) }
    }

    #[allow(clippy::disallowed_methods, reason = "the definition gives the path")]
    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        let is_selectable = self.selectable_fields.iter().any(|known| known == field);
        is_selectable.then(|| object.get(&split_path(field)).map(scalar).unwrap_or_default())
    }
}
