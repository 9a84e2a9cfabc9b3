//! Checks that a configuration can be merged: its fields are declared, its values have their types,
//! and its list items have distinct identities. Any field may be missing or null.

use std::collections::BTreeSet;

use xebec_json::{Map, Value};

use crate::field_set::describe_step;
use crate::merge_schema::{ItemIdentity, MergeSchema, ScalarType, TypeCursor, ValueType};
use crate::typed_value::{Step, item_step};

/// How many problems an error lists.
const MAX_PROBLEMS: usize = 16;

/// Whether a configuration may have atomic lists and maps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AtomicValues {
    Allowed,
    Refused,
}

/// The error names each problem with its path.
pub(crate) fn check(schema: &MergeSchema, object: &Map, atomic: AtomicValues) -> Result<(), String> {
    let mut validator = Validator { atomic, path: Vec::new(), problems: Vec::new() };
    validator.check_entries(schema.root(), object);
    match validator.problems.as_slice() {
        [] => Ok(()),
        [only] => Err(only.clone()),
        several => Err(format!("errors:\n  {}", several.join("\n  "))),
    }
}

struct Validator<'a> {
    atomic: AtomicValues,
    path: Vec<Step<'a>>,
    problems: Vec<String>,
}

impl<'a> Validator<'a> {
    fn check_value(&mut self, cursor: TypeCursor<'_>, value: &'a Value) {
        if !allows(cursor.forms(), value) {
            return self.report(&format!("expected {}, got {}", type_name(cursor.forms()), form_name(value)));
        }
        let allows_atomic = self.atomic == AtomicValues::Allowed;
        match value {
            Value::Object(map) if allows_atomic || cursor.is_granular_map() => {
                self.check_entries(cursor, map)
            }
            Value::Array(items) if allows_atomic || cursor.item_identity().is_some() => {
                self.check_items(cursor, items);
            }
            Value::Object(_) | Value::Array(_) => {
                self.report("may not mutate atomic arrays, maps or structs")
            }
            _ => {}
        }
    }

    fn check_entries(&mut self, cursor: TypeCursor<'_>, map: &'a Map) {
        let is_open = cursor.forms().map.as_ref().is_some_and(|map| map.additional.is_some());
        for (name, value) in map {
            self.path.push(Step::Field(name));
            if is_open || cursor.declares(name) {
                self.check_value(cursor.field(name), value);
            } else {
                self.report("field not declared in schema");
            }
            self.path.pop();
        }
    }

    fn check_items(&mut self, cursor: TypeCursor<'_>, items: &'a [Value]) {
        let mut seen = BTreeSet::new();
        for (index, item) in items.iter().enumerate() {
            let step = match cursor.item_identity().map(|identity| item_step(identity, item).ok_or(identity))
            {
                None => format!("i:{index}").into(),
                Some(Ok(step)) if seen.insert(step.clone()) => step,
                Some(Ok(step)) => {
                    return self.report(&format!("duplicate entries for key {}", describe_step(&step)));
                }
                Some(Err(ItemIdentity::Value)) => {
                    return self.report(&format!("element {index} may not be null"));
                }
                Some(Err(ItemIdentity::Keys(keys))) => {
                    return self.report(&format!("element {index} omits all key fields {:?}", keys.keys()));
                }
            };
            self.path.push(Step::Item(step));
            self.check_value(cursor.item(), item);
            self.path.pop();
        }
    }

    fn report(&mut self, problem: &str) {
        if self.problems.len() < MAX_PROBLEMS {
            let path: String = self.path.iter().map(|step| describe_step(&step.encode())).collect();
            self.problems.push(format!("{path}: {problem}"));
        }
    }
}

fn allows(forms: &ValueType, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(_) => forms.map.is_some(),
        Value::Array(_) => forms.list.is_some(),
        Value::String(_) => matches!(forms.scalar, Some(ScalarType::String | ScalarType::Any)),
        Value::Number(_) => matches!(forms.scalar, Some(ScalarType::Number | ScalarType::Any)),
        Value::Bool(_) => matches!(forms.scalar, Some(ScalarType::Boolean | ScalarType::Any)),
    }
}

fn type_name(forms: &ValueType) -> &'static str {
    match forms.scalar {
        Some(ScalarType::String) => "string",
        Some(ScalarType::Number) => "numeric (int or float)",
        Some(ScalarType::Boolean) => "boolean",
        Some(ScalarType::Any) => "any scalar",
        None if forms.map.is_some() => "map",
        None => "list",
    }
}

/// Errors name the form and not the value, which may be a secret.
fn form_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Object(_) => "map",
        Value::Array(_) => "list",
        Value::String(_) => "string",
        Value::Number(_) => "number",
        Value::Bool(_) => "boolean",
    }
}
