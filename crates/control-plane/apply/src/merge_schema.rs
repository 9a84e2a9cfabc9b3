//! The part of a kind's schema that decides how values merge: which maps and lists are atomic, and
//! what identifies the items of the other lists.

mod built_in;
mod openapi;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_json::Value;

/// How the objects of one version of a kind merge. Clones share their types.
#[derive(Clone, Debug)]
pub struct MergeSchema {
    /// Types refer to each other by index, because they can be recursive.
    pub(crate) types: Arc<[ValueType]>,
    pub(crate) root: TypeRef,
}

/// A use of a type.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TypeRef {
    pub(crate) index: usize,
    /// A map in this place is replaced and owned as a whole.
    pub(crate) is_atomic_map: bool,
}

/// The forms that a value may have. Most types allow one.
#[derive(Debug, Default)]
pub(crate) struct ValueType {
    pub(crate) scalar: Option<ScalarType>,
    pub(crate) list: Option<ListType>,
    pub(crate) map: Option<MapType>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum ScalarType {
    String,
    Number,
    Boolean,
    Any,
}

#[derive(Debug)]
pub(crate) struct ListType {
    pub(crate) item: TypeRef,
    /// `None` for an atomic list.
    pub(crate) identity: Option<ItemIdentity>,
}

/// What tells the items of a list apart.
#[derive(Debug)]
pub(crate) enum ItemIdentity {
    /// The list is a set.
    Value,
    /// These fields, each with the default for items that omit it.
    Keys(BTreeMap<String, Option<Value>>),
}

#[derive(Debug, Default)]
pub(crate) struct MapType {
    pub(crate) fields: BTreeMap<Cow<'static, str>, TypeRef>,
    /// The type of all other entries, if there may be any.
    pub(crate) additional: Option<TypeRef>,
}

impl TypeRef {
    /// Any value. Its maps merge, and its lists are atomic.
    const ANY: Self = Self::new(0);
    const STRING: Self = Self::new(1);
    const NUMBER: Self = Self::new(2);
    const BOOLEAN: Self = Self::new(3);
    const SCALAR: Self = Self::new(4);

    const fn new(index: usize) -> Self {
        Self { index, is_atomic_map: false }
    }

    fn atomic_if(self, is_atomic: bool) -> Self {
        Self { is_atomic_map: self.is_atomic_map || is_atomic, ..self }
    }
}

/// Collects the types of a schema.
pub(crate) struct SchemaBuilder {
    pub(crate) types: Vec<ValueType>,
    /// The types that were taken from the schema table, by name.
    named: BTreeMap<&'static str, TypeRef>,
}

impl SchemaBuilder {
    /// Starts with the types that the constants of [`TypeRef`] refer to.
    pub(crate) fn new() -> Self {
        let mut types = vec![ValueType {
            scalar: Some(ScalarType::Any),
            list: Some(ListType { item: TypeRef::ANY, identity: None }),
            map: Some(MapType { additional: Some(TypeRef::ANY), ..MapType::default() }),
        }];
        let scalars = [ScalarType::String, ScalarType::Number, ScalarType::Boolean, ScalarType::Any];
        types.extend(scalars.map(|scalar| ValueType { scalar: Some(scalar), ..ValueType::default() }));
        Self { types, named: BTreeMap::new() }
    }

    fn add(&mut self, value_type: ValueType) -> TypeRef {
        self.types.push(value_type);
        TypeRef::new(self.types.len() - 1)
    }
}

/// A position in a schema.
#[derive(Clone, Copy)]
pub(crate) struct TypeCursor<'a> {
    types: &'a [ValueType],
    current: TypeRef,
}

impl MergeSchema {
    pub(crate) fn root(&self) -> TypeCursor<'_> {
        TypeCursor { types: &self.types, current: self.root }
    }
}

impl<'a> TypeCursor<'a> {
    pub(crate) fn forms(self) -> &'a ValueType {
        &self.types[self.current.index]
    }

    /// Whether each entry of a map has its own owners.
    pub(crate) fn is_granular_map(self) -> bool {
        self.forms().map.is_some() && !self.current.is_atomic_map
    }

    /// The identity of a list's items, if each has its own owners.
    pub(crate) fn item_identity(self) -> Option<&'a ItemIdentity> {
        self.forms().list.as_ref()?.identity.as_ref()
    }

    /// Whether the schema names this field, as opposed to a key that a user chose.
    pub(crate) fn declares(self, name: &str) -> bool {
        self.forms().map.as_ref().is_some_and(|map| map.fields.contains_key(name))
    }

    pub(crate) fn field(self, name: &str) -> Self {
        let found =
            self.forms().map.as_ref().and_then(|map| map.fields.get(name).copied().or(map.additional));
        Self { current: found.unwrap_or(TypeRef::ANY), ..self }
    }

    pub(crate) fn item(self) -> Self {
        Self { current: self.forms().list.as_ref().map_or(TypeRef::ANY, |list| list.item), ..self }
    }

    /// Follows a step of a field set.
    pub(crate) fn child(self, step: &str) -> Self {
        step.strip_prefix("f:").map_or_else(|| self.item(), |name| self.field(name))
    }
}
