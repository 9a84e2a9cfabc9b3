//! The schemas of CustomResourceDefinitions: pruning, defaults and validation.
//!
//! [`check_schema`] judges a schema before it is stored. [`StructuralSchema`] applies a stored one to custom objects.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Any stored schema compiles, because an earlier release may have stored it unchecked.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod defaulting;
mod definition;
mod embedded;
mod findings;
mod pruning;
mod schema_node;
#[cfg(test)]
mod tests;
mod validation;

use xebec_apimachinery::error::FieldError;
use xebec_json::Value;
use xebec_schema::field_path::FieldPath;

pub use definition::check_schema;
use schema_node::SchemaNode;
use validation::Validator;

/// The compiled `openAPIV3Schema` of one version of a custom kind.
#[derive(Debug)]
pub struct StructuralSchema {
    root: SchemaNode,
}

impl StructuralSchema {
    /// Compiles a schema, and ignores what it cannot read. An empty schema preserves every field.
    #[must_use]
    pub fn compile(schema: &Value) -> Self {
        Self { root: SchemaNode::compile_root(schema) }
    }

    /// Drops unknown fields, and returns the paths of the first hundred. Also drops the nulls that are
    /// neither allowed nor defaulted. The object's own `apiVersion`, `kind` and `metadata` stay as they are.
    pub fn prune(&self, object: &mut Value) -> Vec<String> {
        pruning::prune(&self.root, object)
    }

    /// Fills in the defaults of a pruned object.
    pub fn apply_defaults(&self, object: &mut Value) {
        defaulting::apply(&self.root, object);
    }

    /// What is wrong with a pruned and defaulted object. A value that equals its counterpart in `old` may
    /// stay invalid, so that a stricter schema does not block updates of other fields.
    #[must_use]
    pub fn validate(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
        Validator::new().validate(&self.root, object, old, &FieldPath::ROOT)
    }
}
