//! The OpenAPI schemas in a CustomResourceDefinition.

use crate::JsonSchema;
use crate::field::{Field, Integer};
pub use crate::generated::json_schema::*;

/// The schema of a list's items. It is unset unless `items` is one schema.
#[must_use]
pub fn item_schema(schema: &JsonSchema) -> &JsonSchema {
    JsonSchema::from_json(ITEMS.get(schema))
}

/// The schema of a map's values, unless `additionalProperties` is a boolean or not set.
#[must_use]
pub fn value_schema(schema: &JsonSchema) -> Option<&JsonSchema> {
    ADDITIONAL_PROPERTIES.find(schema).filter(|values| values.is_object()).map(JsonSchema::from_json)
}

/// The schemas of the properties, even malformed ones.
pub fn properties(schema: &JsonSchema) -> impl Iterator<Item = (&str, &JsonSchema)> {
    PROPERTIES.get(schema).keys().map(move |name| (name, property(schema, name)))
}

/// The schema of a property. It is unset if there is no such property.
#[must_use]
pub fn property<'a>(schema: &'a JsonSchema, name: &str) -> &'a JsonSchema {
    PROPERTIES.get(schema).json(name).map_or(JsonSchema::unset(), JsonSchema::from_json)
}

/// A limit such as [`MAX_ITEMS`], unless it is negative.
#[must_use]
pub fn max_size(schema: &JsonSchema, limit: Field<JsonSchema, Integer>) -> Option<u64> {
    limit.json(schema)?.as_u64()
}
