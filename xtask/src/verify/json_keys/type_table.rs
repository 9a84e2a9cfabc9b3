//! Kubernetes' types with their fields, and how well a literal fits them.
//!
//! A *shape* is written as in the schema table: the name of a type or a scalar, `[shape]` for a list, or `{shape}` for a map.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::literal::{LiteralKey, LiteralValue, ObjectMember};

/// The tables from which `xebec_model` is generated.
const MODEL_TABLES: [&str; 2] =
    ["crates/base/schema/src/schema_table/table.txt", "crates/base/model/build/other_types.txt"];
const WRITTEN_TYPES: &str = include_str!("written_types.txt");

/// The shape of a value that may be of any type. Its keys must still fit one.
const ANY: &str = "any";
/// The model's stand-in for all kinds. It is left out, because its `spec` would take the keys of any type.
const ANY_KIND: &str = "Object";

#[derive(Default)]
pub(super) struct TypeTable {
    /// By full name, such as `api.core.v1.Pod`.
    types: BTreeMap<String, TypeEntry>,
}

#[derive(Default)]
struct TypeEntry {
    /// The shape of each field.
    fields: BTreeMap<String, String>,
    /// Whether the table leaves the content open, as that of a `RawExtension`.
    is_open: bool,
}

impl TypeEntry {
    fn may_have(&self, member: &ObjectMember) -> bool {
        member.key.as_ref().is_none_or(|key| self.fields.contains_key(&key.name))
    }
}

impl TypeTable {
    pub(super) fn read(workspace: &Path) -> Result<Self> {
        let mut table = Self::default();
        for path in MODEL_TABLES {
            let text =
                fs::read_to_string(workspace.join(path)).with_context(|| format!("cannot read {path}"))?;
            table.add_model_types(&text);
        }
        table.add_written_types();
        table.types.remove(ANY_KIND);
        Ok(table)
    }

    fn add_model_types(&mut self, text: &str) {
        let mut owner = "";
        for words in text.lines().map(|line| line.split(' ').collect::<Vec<_>>()) {
            match words[..] {
                ["", field, _, shape, ..] => self.add_field(owner, field, shape),
                [name, "=", ANY | "object", ..] => {
                    self.types.entry(name.to_owned()).or_default().is_open = true
                }
                [name, ..] => owner = name,
                [] => {}
            }
        }
    }

    fn add_written_types(&mut self) {
        let lines = WRITTEN_TYPES.lines().filter(|line| !line.starts_with('#'));
        for (owner, fields) in lines.filter_map(|line| line.split_once(' ')) {
            for field in fields.split_whitespace() {
                let (field, shape) = field.split_once(':').unwrap_or((field, "scalar"));
                self.add_field(owner, field, shape);
            }
        }
    }

    fn add_field(&mut self, owner: &str, field: &str, shape: &str) {
        self.types.entry(owner.to_owned()).or_default().fields.insert(field.to_owned(), shape.to_owned());
    }

    /// Finds a type by its full name, or else by the last part of it.
    fn find(&self, name: &str) -> Option<&TypeEntry> {
        let by_short_name =
            || self.types.iter().find(|(full, _)| short_name(full) == name).map(|(_, entry)| entry);
        self.types.get(name).or_else(by_short_name)
    }

    /// The keys that have no place in the type that fits the value best. Empty if some type has them all.
    pub(super) fn find_misfits<'a>(&self, value: &'a LiteralValue) -> Vec<&'a LiteralKey> {
        match value {
            LiteralValue::Object(members) => {
                let kind =
                    members.iter().find_map(ObjectMember::kind).filter(|kind| self.find(kind).is_some());
                let mut misfits = Vec::new();
                for (name, entry) in &self.types {
                    // In a type without metadata, such as a reference, `kind` is that of another object.
                    let is_other_kind = kind.is_some_and(|kind| {
                        entry.fields.contains_key("metadata") && short_name(name) != kind
                    });
                    if !is_other_kind && members.iter().any(|member| entry.may_have(member)) {
                        misfits.push(self.misfits_in_type(members, entry));
                    }
                }
                misfits.into_iter().min_by_key(Vec::len).unwrap_or_else(|| value.keys())
            }
            LiteralValue::List(items) => items.iter().flat_map(|item| self.find_misfits(item)).collect(),
            LiteralValue::Text(_) | LiteralValue::Expression => Vec::new(),
        }
    }

    fn misfits_in_type<'a>(&self, members: &'a [ObjectMember], entry: &TypeEntry) -> Vec<&'a LiteralKey> {
        let misfits = |member: &'a ObjectMember| {
            let Some(key) = &member.key else { return self.find_misfits(&member.value) };
            match entry.fields.get(&key.name) {
                Some(shape) => self.misfits_in_shape(&member.value, shape),
                None => member.keys(),
            }
        };
        members.iter().flat_map(misfits).collect()
    }

    fn misfits_in_shape<'a>(&self, value: &'a LiteralValue, shape: &str) -> Vec<&'a LiteralKey> {
        let misfits_in_item =
            |item: &'a LiteralValue| self.misfits_in_shape(item, &shape[1..shape.len() - 1]);
        match value {
            LiteralValue::Text(_) | LiteralValue::Expression => Vec::new(),
            _ if shape == ANY || self.types.get(shape).is_some_and(|entry| entry.is_open) => {
                self.find_misfits(value)
            }
            LiteralValue::List(items) if shape.starts_with('[') => {
                items.iter().flat_map(misfits_in_item).collect()
            }
            LiteralValue::List(_) => value.keys(),
            LiteralValue::Object(members) if shape.starts_with('{') => {
                members.iter().flat_map(|member| misfits_in_item(&member.value)).collect()
            }
            LiteralValue::Object(members) => match self.find(shape) {
                Some(entry) => self.misfits_in_type(members, entry),
                None => value.keys(),
            },
        }
    }
}

fn short_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}
