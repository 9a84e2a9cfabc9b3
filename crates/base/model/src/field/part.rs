//! The parents of fields: a whole [`Object`], or a [`Part`] of one, such as a container.

use std::fmt;
use std::marker::PhantomData;

use ref_cast::RefCast;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_json::Value;

use super::{Field, FieldType, HasZero, IntoField, JsonMap};

/// JSON that contains fields.
pub trait Parent {
    /// The fields. `None` if this is not a map.
    fn entries(&self) -> Option<&JsonMap>;

    /// The fields for changing. A value that is not a map becomes an empty one.
    fn entries_mut(&mut self) -> &mut JsonMap;
}

impl Parent for Object {
    fn entries(&self) -> Option<&JsonMap> {
        Some(self.as_map())
    }

    fn entries_mut(&mut self) -> &mut JsonMap {
        self.as_map_mut()
    }
}

impl Parent for Value {
    fn entries(&self) -> Option<&JsonMap> {
        self.as_object()
    }

    fn entries_mut(&mut self) -> &mut JsonMap {
        self.make_object()
    }
}

/// A value with fields of its own. It is JSON, and `S` says which type of the schema it has.
#[derive(RefCast, Serialize, Deserialize)]
#[repr(transparent)]
#[serde(transparent, bound = "")]
pub struct Part<S> {
    json: Value,
    #[serde(skip)]
    schema_type: PhantomData<fn() -> S>,
}

impl<S> Part<S> {
    /// Views JSON from outside an object, such as the body of a request, as this type.
    #[must_use]
    pub fn from_json(json: &Value) -> &Self {
        Self::ref_cast(json)
    }

    /// Like [`Part::from_json`], for changing.
    pub fn from_json_mut(json: &mut Value) -> &mut Self {
        Self::ref_cast_mut(json)
    }

    /// A part that is not set. All of its fields read as not set.
    #[must_use]
    pub fn unset<'a>() -> &'a Self {
        Self::from_json(&Value::Null)
    }

    /// The part as JSON.
    #[must_use]
    pub fn json(&self) -> &Value {
        &self.json
    }
}

impl<P: Parent, S> Field<P, Part<S>> {
    /// The part for changing, if it is set.
    pub fn find_mut(self, parent: &mut P) -> Option<&mut Part<S>> {
        self.json_mut(parent).filter(|json| json.is_object()).map(Part::from_json_mut)
    }

    /// The part for changing. It is created if it is not set.
    pub fn ensure(self, parent: &mut P) -> &mut Part<S> {
        let json = self.slot(parent);
        json.entries_mut();
        Part::from_json_mut(json)
    }
}

impl<S> Parent for Part<S> {
    fn entries(&self) -> Option<&JsonMap> {
        self.json.entries()
    }

    fn entries_mut(&mut self) -> &mut JsonMap {
        self.json.entries_mut()
    }
}

impl<S: 'static> FieldType for Part<S> {
    type Read<'a> = &'a Self;

    fn read(json: &Value) -> Option<&Self> {
        json.is_object().then(|| Self::from_json(json))
    }
}

impl<S: 'static> HasZero for Part<S> {
    fn zero<'a>() -> &'a Self {
        Self::unset()
    }
}

impl<S> IntoField<Self> for Part<S> {
    fn into_json(self) -> Value {
        self.json
    }
}

impl<S> IntoField<Part<S>> for &Part<S> {
    fn into_json(self) -> Value {
        self.json.clone()
    }
}

impl<S> From<Value> for Part<S> {
    fn from(json: Value) -> Self {
        Self { json, schema_type: PhantomData }
    }
}

impl<S> From<Part<S>> for Value {
    fn from(part: Part<S>) -> Self {
        part.json
    }
}

/// A part without fields: `{}`.
impl<S> Default for Part<S> {
    fn default() -> Self {
        Value::Object(JsonMap::new()).into()
    }
}

// Derived implementations would demand the same of `S`.

impl<S> Clone for Part<S> {
    fn clone(&self) -> Self {
        self.json.clone().into()
    }
}

impl<S> PartialEq for Part<S> {
    fn eq(&self, other: &Self) -> bool {
        self.json == other.json
    }
}

impl<S> Eq for Part<S> {}

impl<S> fmt::Debug for Part<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.json.fmt(f)
    }
}
