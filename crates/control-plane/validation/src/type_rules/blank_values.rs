//! Values such as `failurePolicy: ""`, as an unset variable of a template leaves them. Kubernetes refuses them. They
//! must be found before a default takes their place.
//!
//! An empty list or map is never refused here, because the official Java client sends one for each that is not set.

#![allow(clippy::disallowed_methods, reason = "the names come from the schema table")]

use std::collections::{BTreeMap, HashSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};
use xebec_kinds::resource::Resource;
use xebec_model::field::is_empty;
use xebec_model::object::STATUS;
use xebec_schema::field_path::{FieldPath, PathSegment};
use xebec_schema::schema_table::{Shape, TypeSchema};

use super::located_value::LocatedValue;
use super::rule_table;
use super::struct_walk::for_each_struct;
use crate::name_path::values_at;

/// The search ends after this many fields.
const MAX_FIELDS: usize = 100;
const NOT_BLANK: &str = "must not be empty: give it a value, or leave it out";

/// The blank values of an object as it was sent, by the names that lead to them.
#[derive(Default)]
pub struct BlankValues(BTreeMap<Vec<String>, FieldError>);

impl BlankValues {
    /// Searches an object that has no defaults yet.
    #[must_use]
    pub fn find(row: &Resource, sent: &Object) -> Self {
        let mut found = Self::default();
        if let Some(schema) = row.schema() {
            found.visit_fields(schema, sent.as_map(), &FieldPath::ROOT);
        }
        found
    }

    /// The violations, once the object has its defaults. Releases up to 0.3.0 stored the default for a blank value, so
    /// one that changes nothing is none.
    #[must_use]
    pub fn into_errors(self, new: &Object, old: Option<&Object>) -> Vec<FieldError> {
        let changes = |names: &[String], old| {
            let stored: HashSet<_> = values_at(old, names).into_iter().collect();
            values_at(new, names).iter().any(|value| !stored.contains(value))
        };
        let changing = self.0.into_iter().filter(|(names, _)| old.is_none_or(|old| changes(names, old)));
        changing.map(|(_, error)| error).collect()
    }

    fn visit_fields(&mut self, schema: &TypeSchema, map: &Map, parent: &FieldPath<'_>) {
        for (name, value) in map.iter().filter(|(name, value)| *name != STATUS.name() && !value.is_null()) {
            let Some(field) = schema.field(name) else { continue };
            let path = &parent.child(PathSegment::Field(name));
            if !is_empty(value) {
                self.visit(&field.shape, value, path);
            } else if rule_table::rules_for(schema)
                .iter()
                .any(|rules| rules.field.name == name && rules.refuses_blank())
            {
                let blank = LocatedValue { value, path }.field();
                self.0.entry(path.names()).or_insert_with(|| match Vec::from_iter(field.values())[..] {
                    [] => blank.invalid(NOT_BLANK),
                    ref choices => blank.not_supported(choices),
                });
            }
        }
    }

    fn visit(&mut self, shape: &Shape, value: &Value, path: &FieldPath<'_>) {
        for_each_struct(shape, LocatedValue { value, path }, &mut |schema, part| {
            if self.0.len() < MAX_FIELDS
                && let Some(map) = part.value.as_object()
            {
                self.visit_fields(schema, map, part.path);
            }
        });
    }
}
