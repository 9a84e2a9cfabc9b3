//! Kubernetes' validation by type: the rules of a selector, a toleration or a count hold wherever one appears.
//!
//! | rules | source |
//! |---|---|
//! | enums, required fields and the bounds that the types declare | the schema table |
//! | other rules for a single field | `type_rules/field_rules.txt` |
//! | rules that relate fields | `type_rules/relations.rs` |
//!
//! They catch the mistakes of clients, and no component may rely on them: stored objects can break them, and so can
//! what controllers make from those. What must always hold belongs in a kind's [`Validation`](crate::Validation).

mod blank_values;
mod field_rules;
mod formats;
mod located_value;
mod relations;
mod rule_table;
mod struct_walk;
#[cfg(test)]
mod tests;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_model::object::STATUS;
use xebec_schema::field_path::{FieldPath, PathSegment};
use xebec_schema::schema_table::{Shape, TypeSchema};

pub use self::blank_values::BlankValues;
use self::located_value::LocatedValue;
use self::struct_walk::for_each_struct;

/// The search ends after this many violations. Each item of a long list can have several.
const MAX_ERRORS: usize = 10_000;

/// The violations of a defaulted object, except in its metadata and its status.
#[must_use]
pub fn validate(row: &Resource, object: &Object) -> Vec<FieldError> {
    let mut search = ViolationSearch { object, is_status: false, errors: Vec::new() };
    if let Some(schema) = row.schema() {
        search.visit_fields(schema, object.as_map(), &FieldPath::ROOT);
        relations::check_kind(row.kind(), object, &mut search.errors);
    }
    search.errors
}

/// The violations in an object's status.
#[must_use]
pub fn validate_status(row: &Resource, object: &Object) -> Vec<FieldError> {
    let mut search = ViolationSearch { object, is_status: true, errors: Vec::new() };
    if let Some(field) = row.schema().and_then(|schema| schema.field(STATUS.name())) {
        let path = FieldPath::ROOT.child(PathSegment::Field(field.name));
        search.visit(&field.shape, STATUS.untyped().get(object), &path);
    }
    search.errors
}

struct ViolationSearch<'a> {
    object: &'a Object,
    is_status: bool,
    errors: Vec<FieldError>,
}

impl ViolationSearch<'_> {
    fn visit(&mut self, shape: &Shape, value: &Value, path: &FieldPath<'_>) {
        for_each_struct(shape, LocatedValue { value, path }, &mut |schema, part| {
            if self.errors.len() <= MAX_ERRORS {
                self.visit_fields(
                    schema,
                    part.value.as_object().unwrap_or(&xebec_json::Map::new()),
                    part.path,
                );
                relations::check_part(schema.short_name(), part, self.object, &mut self.errors);
            }
        });
    }

    #[allow(clippy::disallowed_methods, reason = "the names come from the schema table")]
    fn visit_fields(&mut self, schema: &TypeSchema, map: &xebec_json::Map, parent: &FieldPath<'_>) {
        let all_rules = rule_table::rules_for(schema);
        for rules in all_rules {
            let field = rules.field;
            let value = map.get(field.name).unwrap_or(&Value::Null);
            let path = &parent.child(PathSegment::Field(field.name));
            rules.check(LocatedValue { value, path }, map, self.is_status, &mut self.errors);
            // A struct that is no pointer exists even if it is not written.
            if rules.has_inner_rules && !(value.is_null() && field.pointer) {
                self.visit(&field.shape, value, path);
            }
        }
        field_rules::check_union(all_rules, map, parent, &mut self.errors);
    }
}
