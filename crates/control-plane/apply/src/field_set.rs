//! Sets of field paths, as trees.
//!
//! A step is written as in `fieldsV1`: `f:spec` for a field, `k:{"name":"web"}` for the item with
//! these keys, `v:"x"` for the item of a set. A path can be a member without the paths below it,
//! and the other way around.
//!
//! An operation visits only one of its two sets, so that many small sets are cheap to check
//! against a large one.

use serde::Serialize;
use smallvec::SmallVec;
use xebec_json::{Map, SmolStr, SmolStrBuilder, SortedMap, Value};

use crate::merge_schema::TypeCursor;

/// The step by which `fieldsV1` marks a member that has children.
const SELF_STEP: &str = ".";
/// The room on the stack for writing a step.
const USUAL_STEP_BYTES: usize = 128;
/// How much of a step an error shows.
const MAX_SHOWN_CHARS: usize = 400;

/// A set of paths in an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldSet {
    /// Whether the path that ends here is in the set.
    pub(crate) is_member: bool,
    /// No child is empty.
    pub(crate) children: SortedMap<FieldSet>,
}

impl FieldSet {
    pub(crate) const MEMBER: Self = Self { is_member: true, children: SortedMap::new() };

    /// Adds a path of field names.
    pub fn insert(&mut self, path: &[&str]) {
        path.iter().fold(self, |set, name| set.children.entry(field_step(name)).or_default()).is_member =
            true;
    }

    /// The set of one path of field names.
    #[must_use]
    pub fn from_path(path: &[&str]) -> Self {
        let mut set = Self::default();
        set.insert(path);
        set
    }

    /// Reads `fieldsV1`; `None` if it is malformed.
    pub(crate) fn decode(fields: &Value) -> Option<Self> {
        Some(Self { is_member: false, ..Self::decode_node(fields)? })
    }

    fn decode_node(fields: &Value) -> Option<Self> {
        let map = fields.as_object()?;
        let mut set = Self { is_member: map.is_empty(), children: SortedMap::with_capacity(map.len()) };
        for (step, child) in map {
            if step == SELF_STEP {
                set.is_member = true;
            } else {
                set.children.insert(canonical_step(step)?, Self::decode_node(child)?);
            }
        }
        Some(set)
    }

    /// Writes `fieldsV1`.
    pub(crate) fn encode(&self) -> Value {
        let own =
            (self.is_member && !self.children.is_empty()).then(|| (SELF_STEP.into(), Map::new().into()));
        let children = self.children.iter().map(|(step, child)| (step.clone(), child.encode()));
        Value::Object(own.into_iter().chain(children).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.is_member && self.children.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        usize::from(self.is_member) + self.children.values().map(Self::len).sum::<usize>()
    }

    /// Sets the paths below a step, which is only built if there are any.
    pub(crate) fn attach(&mut self, step: impl FnOnce() -> SmolStr, child: Self) {
        if !child.is_empty() {
            self.children.insert(step(), child);
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.is_member |= other.is_member;
        if self.children.is_empty() {
            self.children = other.children;
            return;
        }
        for (step, child) in other.children {
            self.children.entry(step).or_default().add(child);
        }
    }

    /// Removes the members of `other`, and returns those that were in this set.
    pub(crate) fn remove(&mut self, other: &Self) -> Self {
        let mut removed = Self { is_member: self.is_member && other.is_member, ..Self::default() };
        self.is_member &= !other.is_member;
        self.split_children(other, Self::remove, &mut removed);
        removed
    }

    /// Removes the members of `roots` and everything below them, and returns what it removed.
    pub(crate) fn remove_subtrees(&mut self, roots: &Self) -> Self {
        if roots.is_member {
            return std::mem::take(self);
        }
        let mut removed = Self::default();
        self.split_children(roots, Self::remove_subtrees, &mut removed);
        removed
    }

    fn split_children(&mut self, other: &Self, split: fn(&mut Self, &Self) -> Self, removed: &mut Self) {
        self.children.retain(|step, child| {
            if let Some(other) = other.children.get(step) {
                removed.attach(|| step.clone(), split(child, other));
            }
            !child.is_empty()
        });
    }

    /// Whether a path of field names, or one below it, is in the set.
    pub(crate) fn touches(&self, path: &[&str]) -> bool {
        path.iter().try_fold(self, |set, name| set.children.get(&field_step(name))).is_some()
    }

    pub(crate) fn is_subset(&self, other: &Self) -> bool {
        let is_covered = |(step, child): (&SmolStr, &Self)| {
            other.children.get(step).is_some_and(|other| child.is_subset(other))
        };
        (other.is_member || !self.is_member) && self.children.iter().all(is_covered)
    }

    /// Turns paths into an atomic value into the path of that value. They come from a time when the
    /// schema was different.
    pub(crate) fn collapse_atomic_values(&mut self, cursor: TypeCursor<'_>) {
        for (step, child) in self.children.iter_mut().filter(|(_, child)| !child.children.is_empty()) {
            let cursor = cursor.child(step);
            if cursor.is_granular_map() || cursor.item_identity().is_some() {
                child.collapse_atomic_values(cursor);
            } else {
                *child = Self::MEMBER;
            }
        }
    }

    /// The first `limit` members as text, such as `.spec.containers[name="web"].image`.
    pub(crate) fn describe(&self, limit: usize) -> Vec<String> {
        let mut paths = Vec::new();
        self.describe_below("", limit, &mut paths);
        paths
    }

    fn describe_below(&self, prefix: &str, limit: usize, paths: &mut Vec<String>) {
        for (step, child) in &self.children {
            if paths.len() == limit {
                return;
            }
            let path = format!("{prefix}{}", describe_step(step));
            paths.extend(child.is_member.then(|| path.clone()));
            child.describe_below(&path, limit, paths);
        }
    }
}

pub(crate) fn field_step(name: &str) -> SmolStr {
    let mut step = SmolStrBuilder::new();
    step.push_str("f:");
    step.push_str(name);
    step.finish()
}

/// A step that names an item by JSON: `k:` and its keys, or `v:` and its value.
pub(crate) fn json_step(prefix: &str, json: &impl Serialize) -> SmolStr {
    let mut step = SmallVec::<u8, USUAL_STEP_BYTES>::from(prefix.as_bytes());
    serde_json::to_writer(&mut step, json).expect("values with string keys are JSON");
    str::from_utf8(&step).expect("JSON is text").into()
}

/// Steps are compared as text, and other programs order and escape JSON differently.
fn canonical_step(step: &SmolStr) -> Option<SmolStr> {
    match step.split_at_checked(2)? {
        ("f:" | "i:", _) => Some(step.clone()),
        (prefix @ ("k:" | "v:"), json) => Some(json_step(prefix, &json.parse::<Value>().ok()?)),
        _ => None,
    }
}

/// A step as Kubernetes prints it.
pub(crate) fn describe_step(step: &str) -> String {
    let text = match step.split_at_checked(2).unwrap_or_default() {
        ("f:", name) => format!(".{name}"),
        ("v:", json) => format!("[={json}]"),
        ("k:", json) => {
            let keys = xebec_json::parse(json.as_bytes()).unwrap_or_default();
            let keys: Vec<_> = keys
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            format!("[{}]", keys.join(","))
        }
        (_, index) => format!("[{index}]"),
    };
    text.chars().take(MAX_SHOWN_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn steps_of_other_programs_are_canonicalized() {
        let foreign = json!({"f:a": {".": {}, r#"k:{"z": 1, "b": "\u003c"}"#: {}, "v: 1": {}}});
        let set = FieldSet::decode(&foreign).expect("a set");
        assert_eq!(set.describe(9), [".a", r#".a[b="<",z=1]"#, ".a[=1]"]);
        assert_eq!(set.describe(1), [".a"]);
        assert_eq!(set.encode(), json!({"f:a": {".": {}, r#"k:{"b":"<","z":1}"#: {}, "v:1": {}}}));
    }

    #[test]
    fn malformed_sets_are_refused() {
        for fields in [json!([]), json!({"f:a": 1}), json!({"k:{": {}}), json!({"€": {}}), json!({"": {}})]
        {
            assert_eq!(FieldSet::decode(&fields), None);
        }
    }
}
