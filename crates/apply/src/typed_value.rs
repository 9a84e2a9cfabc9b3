//! A value with its type, split into the parts that can have their own owners.

use std::collections::BTreeMap;

use xebec_api::object::Object;
use xebec_json::{Map, Value};

use crate::field_set::{FieldSet, field_step};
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
    Item(String),
}

pub(crate) type Parts<'a> = BTreeMap<Step<'a>, TypedValue<'a>>;

impl Step<'_> {
    pub(crate) fn encode(&self) -> String {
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

    /// The entries or items; `None` for a scalar or atomic value.
    pub(crate) fn parts(&self) -> Option<Parts<'a>> {
        match self.content {
            Content::Object(map) => Some(self.entries(map)),
            Content::Value(Value::Object(map)) if self.cursor.is_granular_map() => Some(self.entries(map)),
            Content::Value(Value::Array(items)) => self.items(items),
            _ => None,
        }
    }

    fn entries(&self, map: &'a Map) -> Parts<'a> {
        let typed = |name, value| Self { cursor: self.cursor.field(name), content: Content::Value(value) };
        map.iter().map(|(name, value)| (Step::Field(name), typed(name, value))).collect()
    }

    fn items(&self, items: &'a [Value]) -> Option<Parts<'a>> {
        let mut groups: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
        for (step, item) in item_steps(self.cursor, items)?.into_iter().zip(items) {
            groups.entry(step).or_default().push(item);
        }
        let parts = groups.into_iter().map(|(step, group)| {
            let content =
                if let [only] = group[..] { Content::Value(only) } else { Content::Duplicates(group) };
            (Step::Item(step), Self { cursor: self.cursor.item(), content })
        });
        Some(parts.collect())
    }

    /// The path of this value and all paths below it.
    pub(crate) fn all_paths(&self) -> FieldSet {
        let parts = self.parts().into_iter().flatten();
        FieldSet {
            is_member: true,
            children: parts.map(|(step, part)| (step.encode(), part.all_paths())).collect(),
        }
    }

    /// What a manager owns by applying this value. It does not own a declared field that only leads
    /// to others.
    pub(crate) fn applied_paths(&self) -> FieldSet {
        let Some(parts) = self.parts() else { return FieldSet::MEMBER };
        let is_member = parts.is_empty() && matches!(self.content, Content::Value(Value::Object(_)));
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
pub(crate) fn item_steps(list: TypeCursor<'_>, items: &[Value]) -> Option<Vec<String>> {
    let identity = list.item_identity()?;
    items.iter().map(|item| item_step(identity, item)).collect()
}

/// The step of an item. An item needs only some of its keys, so that a schema can gain keys.
pub(crate) fn item_step(identity: &ItemIdentity, item: &Value) -> Option<String> {
    let ItemIdentity::Keys(keys) = identity else { return (!item.is_null()).then(|| format!("v:{item}")) };
    let item = item.as_object()?;
    let keys: BTreeMap<_, _> = keys
        .iter()
        .filter_map(|(name, default)| Some((name, item.get(name).or(default.as_ref())?)))
        .collect();
    let json = serde_json::to_string(&keys).expect("a map with string keys is JSON");
    (!keys.is_empty()).then(|| ["k:", &json].concat())
}
