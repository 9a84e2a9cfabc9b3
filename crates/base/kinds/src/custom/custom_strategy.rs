//! The strategy of custom kinds: every rule comes from the definition.

use std::sync::Arc;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::json_path::scalar;
use xebec_apimachinery::object::Object;

use super::{CustomVersion, ScalePaths, VersionSchema, split_path};
use crate::resource::{DefaultStrategy, Strategy};

pub(super) struct CustomStrategy {
    schema: Arc<VersionSchema>,
    scale: Option<ScalePaths>,
    selectable_fields: Vec<String>,
    has_status: bool,
}

impl CustomStrategy {
    pub(super) fn new(version: &CustomVersion, has_status: bool) -> Self {
        let schema = version.schema.clone();
        let scale = version.scale.clone();
        Self { schema, scale, selectable_fields: version.selectable_fields.clone(), has_status }
    }

    fn violations(&self, new: &Object, old: Option<&Object>) -> Vec<FieldError> {
        let mut errors = self.schema.validate(new, old);
        if let Some(scale) = &self.scale {
            scale.validate(new, old, &mut errors);
        }
        errors
    }
}

impl Strategy for CustomStrategy {
    fn default_fields(&self, object: &mut Object) {
        self.schema.apply_defaults(object);
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        self.violations(object, None)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        self.violations(new, Some(old))
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        // A required field of the status may come from a default.
        let mut new = new.clone();
        self.default_fields(&mut new);
        self.violations(&new, Some(old))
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
