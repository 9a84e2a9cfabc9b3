//! The kinds and fields that have an effect in this cluster.
//!
//! The others are stored or dropped as in Kubernetes, and the sender gets a warning. The table is
//! in `kinds`, `pod_fields`, `storage_fields` and `fields`. To implement a field, remove its row. A test
//! walks the API's schema and fails for a field that the table does not cover.

mod dropped_fields;
mod fields;
mod kinds;
mod pod_fields;
mod search;
mod sleep_annotation;
mod storage_fields;
#[cfg(test)]
mod tests;

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_schema::schema_table;

pub use self::dropped_fields::drop_fields;
use self::search::UnsupportedFieldSearch;

/// Which fields of the listed types are supported.
struct TypeSupport {
    /// Names of types in the schema table without the prefix `api.`.
    types: &'static str,
    /// Fields that are supported, including all fields below them.
    supported: &'static str,
    /// Partly supported fields. Their types have their own rows.
    partial: &'static str,
    /// Fields that are refused or have no effect.
    unsupported: &'static [UnsupportedFields],
}

/// Fields that the cluster does not honor.
struct UnsupportedFields {
    fields: &'static str,
    /// The values that cause a warning.
    values: ReportedValues,
    treatment: FieldTreatment,
    /// What happens instead, or what to use.
    reason: &'static str,
}

/// What the cluster does with a field that it does not honor.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldTreatment {
    Ignored,
    Refused,
}

impl FieldTreatment {
    /// The verb of the warning.
    fn verb(self) -> &'static str {
        match self {
            Self::Ignored => "has no effect",
            Self::Refused => "is not supported",
        }
    }
}

/// The values of a field that cause a warning. Defaults and values that match the actual behavior do
/// not.
enum ReportedValues {
    /// All values except `false`, 0 and empty ones.
    NonZero,
    /// All values except these and empty ones. A `*` at the end of one stands for any text.
    AllBut(&'static str),
    /// Only these values.
    Only(&'static str),
}

const fn ignored(fields: &'static str, values: ReportedValues, reason: &'static str) -> UnsupportedFields {
    UnsupportedFields { fields, values, treatment: FieldTreatment::Ignored, reason }
}

/// Fields that are stored, and that the node or controller then refuses to act on.
const fn refused(fields: &'static str, values: ReportedValues, reason: &'static str) -> UnsupportedFields {
    UnsupportedFields { fields, values, treatment: FieldTreatment::Refused, reason }
}

/// Fields that [`drop_fields`] removes. Only objects of earlier releases have them.
const fn dropped(fields: &'static str) -> UnsupportedFields {
    refused(fields, ReportedValues::NonZero, "its feature is off, as in Kubernetes")
}

/// The level of support for a field.
#[derive(Clone, Copy)]
enum FieldSupport {
    Supported,
    Partial,
    Unsupported(&'static UnsupportedFields),
}

/// A warning for each field without effect. For an update only added and changed fields count. `new` is
/// the object as the client sent it.
#[must_use]
pub fn warnings(row: &Resource, new: &Object, old: Option<&Object>) -> Vec<String> {
    let mut search = UnsupportedFieldSearch::default();
    if !has_word(kinds::SUPPORTED, row.kind())
        && !has_word(kinds::PLAIN_DATA, row.kind())
        && let Some(root) = schema_table::for_kind(&row.api_version(), row.kind())
    {
        search.visit_fields(root, new.as_map(), old.map(Object::as_map), "");
    }
    search.warnings.extend(sleep_annotation::warning(row.kind(), new, old));
    search.warnings
}

/// The row of a type.
fn find_row(type_name: &str) -> Option<&'static TypeSupport> {
    let name = type_name.strip_prefix("api.").unwrap_or(type_name);
    all_rows().find(|row| has_word(row.types, name))
}

fn all_rows() -> impl Iterator<Item = &'static TypeSupport> {
    pod_fields::ROWS.iter().chain(fields::ROWS).chain(storage_fields::ROWS)
}

impl TypeSupport {
    /// The level of support for a field, or `None` if the row does not list it.
    fn field_support(&self, field: &str) -> Option<FieldSupport> {
        if let Some(entry) = self.unsupported.iter().find(|entry| has_word(entry.fields, field)) {
            return Some(FieldSupport::Unsupported(entry));
        }
        if has_word(self.partial, field) {
            return Some(FieldSupport::Partial);
        }
        has_word(self.supported, field).then_some(FieldSupport::Supported)
    }
}

impl ReportedValues {
    fn include(&self, value: &Value) -> bool {
        let text = match value {
            Value::Null | Value::Bool(false) if !matches!(self, Self::Only(_)) => return false,
            Value::Array(items) if !matches!(self, Self::NonZero) => {
                return items.iter().any(|item| self.include(item));
            }
            Value::Array(items) => return !items.is_empty(),
            Value::Object(map) => return !map.is_empty() && matches!(self, Self::NonZero),
            Value::String(text) => text.clone(),
            other => other.to_string().into(),
        };
        match self {
            Self::NonZero => !text.is_empty() && text != "0",
            Self::AllBut(values) => {
                let matches = |known: &str| {
                    known.strip_suffix('*').map_or(known == text, |prefix| text.starts_with(prefix))
                };
                !text.is_empty() && !values.split_ascii_whitespace().any(matches)
            }
            Self::Only(values) => has_word(values, &text),
        }
    }
}

/// Whether a space-separated list contains a word.
fn has_word(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace().any(|known| known == word)
}
