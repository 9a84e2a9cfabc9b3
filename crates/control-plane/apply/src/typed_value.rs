//! A value with its type, split into the parts that can have their own owners.

use std::collections::BTreeMap;

use either::Either::{Left, Right};
use serde::{Serialize, Serializer};
use xebec_apimachinery::object::Object;
use xebec_json::{Map, SmolStr, Value};

use crate::field_set::{FieldSet, field_step, json_step};
use crate::merge_schema::{ItemIdentity, MergeSchema, TypeCursor};

pub(crate) struct TypedValue<'a> {
    pub(crate) cursor: TypeCursor<'a>,
    pub(crate) content: Content<'a>,
}

#[derive(PartialEq)]
pub(crate) enum Content<'a> {
    Object(&'a Map),
    Value(&'a Value),
    /// List items with the same identity. Updates can store them, and they are owned as one.
    Duplicates(Vec<&'a Value>),
}

/// The way from a value to one of its parts. Most fields never enter a set, so they stay borrowed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step<'a> {
    Field(&'a str),
    Item(SmolStr),
}

/// A part of a value, and the step to it.
pub(crate) type Part<'a> = (Step<'a>, TypedValue<'a>);

impl Step<'_> {
    pub(crate) fn encode(&self) -> SmolStr {
        match self {
            Self::Field(name) => field_step(name),
            Self::Item(step) => step.clone(),
        }
    }
}

impl<'a> TypedValue<'a> {
    pub(crate) fn new(schema: &'a MergeSchema, object: &'a Object) -> Self {
        Self { cursor: schema.root(), content: Content::Object(object.as_map()) }
    }

    /// The entries or items, in the order of their steps; `None` for a scalar or atomic value.
    pub(crate) fn parts(&self) -> Option<impl ExactSizeIterator<Item = Part<'a>> + use<'a>> {
        let map = match self.content {
            Content::Object(map) => map,
            Content::Value(Value::Object(map)) if self.cursor.is_granular_map() => map,
            Content::Value(Value::Array(items)) => return Some(Right(self.items(items)?.into_iter())),
            _ => return None,
        };
        let cursor = self.cursor;
        Some(Left(map.iter().map(move |(name, value)| {
            (Step::Field(name), Self { cursor: cursor.field(name), content: Content::Value(value) })
        })))
    }

    fn items(&self, items: &'a [Value]) -> Option<Vec<Part<'a>>> {
        let mut identified: Vec<_> = item_steps(self.cursor, items)?.into_iter().zip(items).collect();
        identified.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut parts = Vec::with_capacity(items.len());
        for group in identified.chunk_by(|(one, _), (other, _)| one == other) {
            let content = match group {
                [(_, only)] => Content::Value(only),
                _ => Content::Duplicates(group.iter().map(|(_, item)| *item).collect()),
            };
            let (step, _) = &group[0];
            parts.push((Step::Item(step.clone()), Self { cursor: self.cursor.item(), content }));
        }
        Some(parts)
    }

    /// The path of this value and all paths below it.
    pub(crate) fn all_paths(&self) -> FieldSet {
        let Some(parts) = self.parts() else { return FieldSet::MEMBER };
        FieldSet {
            is_member: true,
            children: parts.map(|(step, part)| (step.encode(), part.all_paths())).collect(),
        }
    }

    /// What a manager owns by applying this value. It does not own a declared field that only leads
    /// to others.
    pub(crate) fn applied_paths(&self) -> FieldSet {
        let Some(parts) = self.parts() else { return FieldSet::MEMBER };
        let is_member = parts.len() == 0 && matches!(self.content, Content::Value(Value::Object(_)));
        let mut set = FieldSet { is_member, ..FieldSet::default() };
        for (step, part) in parts {
            let mut child = part.applied_paths();
            child.is_member |= !matches!(step, Step::Field(name) if self.cursor.declares(name));
            set.attach(|| step.encode(), child);
        }
        set
    }
}

/// The step of each item; `None` if the list is atomic or has an item without identity.
pub(crate) fn item_steps(list: TypeCursor<'_>, items: &[Value]) -> Option<Vec<SmolStr>> {
    let identity = list.item_identity()?;
    items.iter().map(|item| item_step(identity, item)).collect()
}

/// The step of an item. An item needs only some of its keys, so that a schema can gain keys.
pub(crate) fn item_step(identity: &ItemIdentity, item: &Value) -> Option<SmolStr> {
    let ItemIdentity::Keys(defaults) = identity else {
        return (!item.is_null()).then(|| json_step("v:", item));
    };
    let keys = ItemKeys { defaults, item: item.as_object()? };
    keys.entries().next().is_some().then(|| json_step("k:", &keys))
}

/// The keys of an item, which serialize as a map.
struct ItemKeys<'a> {
    defaults: &'a BTreeMap<String, Option<Value>>,
    item: &'a Map,
}

impl ItemKeys<'_> {
    fn entries(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.defaults
            .iter()
            .filter_map(|(name, default)| Some((name, self.item.get(name).or(default.as_ref())?)))
    }
}

impl Serialize for ItemKeys<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.entries())
    }
}
