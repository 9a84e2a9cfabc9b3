//! A value on the way through an object. Most values break no rule, so the path is printed only on demand.

use xebec_json::Value;
use xebec_schema::field_path::FieldPath;

use crate::field_ref::FieldRef;

/// A value and its place. A missing one is `null`.
#[derive(Clone, Copy)]
pub(super) struct LocatedValue<'a> {
    pub(super) value: &'a Value,
    pub(super) path: &'a FieldPath<'a>,
}

impl<'a> LocatedValue<'a> {
    /// The value as a field of the type `T`.
    pub(super) fn typed<T>(self) -> FieldRef<'a, T> {
        FieldRef::new(self.path.to_text().into(), Some(self.value))
    }

    /// The value as a field that can name itself in an error.
    pub(super) fn field(self) -> FieldRef<'a> {
        self.typed()
    }
}
