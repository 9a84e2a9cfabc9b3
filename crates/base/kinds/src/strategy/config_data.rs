//! The keys and values of ConfigMaps and Secrets.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Entries, Field, FieldType as _, HasZero as _, Json, Map};

/// A map of keys and values, such as `data`.
pub type DataField = Field<Object, Json>;

/// The number of keys in these fields.
pub(super) fn count(object: &Object, fields: &[DataField]) -> String {
    fields.iter().map(|&field| entries(object, field).len()).sum::<usize>().to_string()
}

/// The keys and values of a field.
pub fn entries(object: &Object, field: DataField) -> Entries<'_, Json> {
    field.json(object).and_then(<Map<Json>>::read).unwrap_or_else(<Map<Json>>::zero)
}
