//! The schema of the current value, followed from the object's type while a patch is applied.

use xebec_json::{SmolStr, Value};

use crate::schema_table::{self, FieldSchema, Shape, TypeSchema};
use crate::strict_decoding::zero_item;

/// The schema of a value.
#[derive(Clone, Copy)]
pub(super) enum MergeSchema {
    /// An unknown schema, or a value without fields and items.
    Unknown,
    /// A map with these fields.
    Struct(&'static TypeSchema),
    /// A map that a patch replaces as a whole.
    Replaced(&'static Shape),
    /// A map of any keys to values of this shape.
    MapOf(&'static Shape),
    /// A list with items of this shape. The field says how it merges.
    ListOf(&'static Shape, &'static FieldSchema),
}

impl MergeSchema {
    /// The schema of a field or map entry.
    pub(super) fn child(self, key: &str) -> Self {
        match self {
            Self::Struct(object_type) => object_type
                .field(key)
                .map_or(Self::Unknown, |field| Self::from_shape(&field.shape, Some(field))),
            Self::MapOf(shape) => Self::from_shape(shape, None),
            Self::Replaced(shape) => Self::from_shape(shape, None).child(key),
            Self::Unknown | Self::ListOf(..) => Self::Unknown,
        }
    }

    /// The schema of the list's items.
    pub(super) fn item(self) -> Self {
        if let Self::ListOf(shape, _) = self { Self::from_shape(shape, None) } else { Self::Unknown }
    }

    /// The field, if it is a list that merges item by item.
    pub(super) fn merging_list(self) -> Option<&'static FieldSchema> {
        if let Self::ListOf(_, field) = self { Some(field).filter(|field| field.merges()) } else { None }
    }

    /// Whether a patch replaces the whole map.
    pub(super) fn is_replaced(self) -> bool {
        matches!(self, Self::Replaced(_))
    }

    /// Copies a value that replaces another as a whole. A null entry of a map deletes nothing there: it is a zero,
    /// as in a new object. Otherwise a selector would lose a label, and select more.
    pub(super) fn resolve_null_entries(self, value: &Value) -> Value {
        let resolve_entry = |(key, entry): (&SmolStr, &Value)| match (self, entry) {
            (Self::MapOf(shape), Value::Null) => (key.clone(), zero_item(shape)),
            _ => (key.clone(), self.child(key).resolve_null_entries(entry)),
        };
        match value {
            Value::Object(map) => map.iter().map(resolve_entry).collect(),
            Value::Array(items) => items.iter().map(|item| self.item().resolve_null_entries(item)).collect(),
            scalar => scalar.clone(),
        }
    }

    fn from_shape(shape: &'static Shape, field: Option<&'static FieldSchema>) -> Self {
        match (shape, field) {
            (Shape::Type(_) | Shape::Map(_), Some(field)) if field.patch_strategy == "replace" => {
                Self::Replaced(shape)
            }
            (Shape::Type(name), _) => schema_table::get(name).map_or(Self::Unknown, Self::Struct),
            (Shape::Map(inner), _) => Self::MapOf(inner),
            (Shape::List(inner), Some(field)) => Self::ListOf(inner, field),
            (Shape::List(_), None) | (Shape::Scalar(_), _) => Self::Unknown,
        }
    }
}
