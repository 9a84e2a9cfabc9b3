//! The descriptions of all types and fields, for `kubectl explain`. They are parsed on first use.
//!
//! A field without a text of its own gets that of its struct, or the one that all fields of its name share.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::schema_table::{self, FieldSchema, TypeSchema};

/// Stands for all types.
const ANY_TYPE: &str = "*";

/// The texts by type and field. The field is `""` for the type itself.
static TEXTS: LazyLock<BTreeMap<(&str, &str), &str>> = LazyLock::new(|| {
    let mut texts = BTreeMap::new();
    for (types, fields, text) in entries().filter(|(.., text)| !text.is_empty()) {
        texts.extend(
            types.split(',').flat_map(|name| fields.split(',').map(move |field| ((name, field), text))),
        );
    }
    texts
});

/// The types, the fields and the text of each line.
fn entries() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    let lines = include_str!("descriptions.txt").lines().filter(|line| !line.starts_with('#'));
    let mut types = "";
    lines.filter_map(move |line| {
        let (names, text) = line.split_once(':')?;
        let fields = names.strip_prefix(' ');
        if fields.is_none() {
            types = names;
        }
        Some((types, fields.unwrap_or_default(), text.trim()))
    })
}

pub(super) fn for_type(schema: &TypeSchema) -> Option<&'static str> {
    own_text(schema, "")
}

pub(super) fn for_field(schema: &TypeSchema, field: &FieldSchema) -> Option<&'static str> {
    let value_type = field.shape.reference().and_then(schema_table::get);
    own_text(schema, field.name)
        .or_else(|| for_type(value_type.filter(|value_type| value_type.scalar.is_none())?))
        .or_else(|| shared_text(field.name))
        .or_else(|| for_type(value_type?))
}

pub(super) fn shared_text(field: &'static str) -> Option<&'static str> {
    TEXTS.get(&(ANY_TYPE, field)).copied()
}

fn own_text(schema: &TypeSchema, field: &'static str) -> Option<&'static str> {
    [schema.name, schema.short_name()].into_iter().find_map(|name| TEXTS.get(&(name, field)).copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_and_field_has_a_sentence() {
        let is_sentence = |text: Option<&str>| text.is_some_and(|text| text.ends_with('.'));
        for schema in schema_table::all() {
            assert!(is_sentence(for_type(schema)), "{}", schema.name);
            for field in &schema.fields {
                assert!(is_sentence(for_field(schema, field)), "{}.{}", schema.name, field.name);
            }
        }
    }

    #[test]
    fn descriptions_refer_to_existing_fields() {
        let mut known = std::collections::BTreeSet::new();
        for schema in schema_table::all() {
            for field in schema.fields.iter().map(|field| field.name).chain([""]) {
                known.extend([ANY_TYPE, schema.name, schema.short_name()].map(|name| (name, field)));
            }
        }
        for (types, fields, _) in entries() {
            for field in fields.split(',') {
                assert!(types.split(',').any(|name| known.contains(&(name, field))), "{types}.{field}");
            }
        }
    }
}
