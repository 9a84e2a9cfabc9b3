//! [`VersionSchema`]: the OpenAPI schema of one version of a custom kind.
//!
//! Charts define many kinds that a cluster never uses. So a schema is kept as text, and is compiled
//! only while objects need it.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;

use super::DerivedValues;
use crate::decoding::edit_as_value;

/// A compiled schema. The API server implements it, so that this crate needs no CEL.
pub trait SchemaRules: Send + Sync {
    /// Removes the unknown fields outside `metadata`, and returns their paths.
    fn prune(&self, object: &mut Value) -> Vec<String>;

    /// Sets the defaults.
    fn apply_defaults(&self, object: &mut Value);

    /// All violations, except in values that `old` has too.
    fn validate(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError>;
}

/// Compiles an `openAPIV3Schema`.
pub type SchemaCompiler = fn(&Value) -> Box<dyn SchemaRules>;

/// What a server needs to enforce the schemas of a definition.
#[derive(Clone, Copy)]
pub struct SchemaSource<'a> {
    /// The stored JSON of the definition. The schemas share its bytes.
    pub stored: &'a Bytes,
    /// Compiles each schema.
    pub compiler: SchemaCompiler,
}

/// The `openAPIV3Schema` of a version.
pub struct VersionSchema {
    json: Bytes,
    compiler: Option<SchemaCompiler>,
    pub(super) derived: DerivedValues,
}

impl VersionSchema {
    pub(super) fn new(json: Bytes, compiler: Option<SchemaCompiler>) -> Self {
        Self { json, compiler, derived: DerivedValues::default() }
    }

    /// Parses the schema. `Null` if the version has none.
    #[must_use]
    pub fn to_value(&self) -> Value {
        xebec_json::parse(&self.json).unwrap_or_default()
    }

    /// The `T` of this schema. It is kept while it is used.
    pub fn derived<T: Any + Send + Sync>(&self, derive: impl FnOnce(&Value) -> T) -> Arc<T> {
        self.derived.get(|| derive(&self.to_value()))
    }

    /// See [`SchemaRules::prune`].
    pub fn prune(&self, object: &mut Object) -> Vec<String> {
        self.rules().map(|rules| edit_as_value(object, |value| rules.prune(value))).unwrap_or_default()
    }

    /// See [`SchemaRules::apply_defaults`].
    pub fn apply_defaults(&self, object: &mut Object) {
        if let Some(rules) = self.rules() {
            edit_as_value(object, |value| rules.apply_defaults(value));
        }
    }

    /// See [`SchemaRules::validate`].
    pub fn validate(&self, object: &Object, old: Option<&Object>) -> Vec<FieldError> {
        let Some(rules) = self.rules() else { return Vec::new() };
        rules.validate(&object.clone().into_value(), old.cloned().map(Object::into_value).as_ref())
    }

    fn rules(&self) -> Option<Arc<Box<dyn SchemaRules>>> {
        Some(self.derived(self.compiler?))
    }
}
