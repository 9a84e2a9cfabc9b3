//! Renders the table as text: one line per type and per field, in a stable order.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use anyhow::{Context, Result};

use super::go_types::{GoFieldFacts, GoTypes};
use super::openapi::{FieldSchema, GroupVersionKind, TypeSchema, ValueShape};
use super::retired_fields::RETIRED_FIELDS;

/// A type with more kinds than this is shared by all groups, such as `DeleteOptions`. Its kinds are omitted.
const MAX_KINDS: usize = 4;

/// Renders the whole table.
///
/// # Errors
/// When the OpenAPI description lacks one of the types.
pub(crate) fn render(
    release: &str,
    schemas: &BTreeMap<String, TypeSchema>,
    type_names: &BTreeSet<&str>,
    go: &GoTypes,
) -> Result<String> {
    let mut out = format!(
        "# Facts about the objects of Kubernetes 1.{release}, by `cargo xtask facts`; not to be edited.\n\
         # type [group/version/Kind] [= scalar] [atomic]\n\
         #  field protobuf-numbers type [flag]...\n"
    );
    let mut field_lines: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for name in type_names {
        let schema = schemas.get(*name).with_context(|| format!("{name} is not described"))?;
        let mut facts = go.fields(name);
        let line = |field: &FieldSchema| field_line(field, &facts.remove(&field.name).unwrap_or_default());
        field_lines.insert(name, schema.fields.iter().map(line).collect());
    }
    for (name, lines) in RETIRED_FIELDS {
        field_lines.entry(name).or_default().extend(lines.iter().copied().map(String::from));
    }
    for (name, lines) in field_lines {
        out.push_str(name);
        if let Some(schema) = schemas.get(name) {
            write_type_flags(&mut out, schema);
        }
        out.push('\n');
        out.extend(lines.iter().flat_map(|line| [" ", line, "\n"]));
    }
    Ok(out)
}

fn write_type_flags(out: &mut String, schema: &TypeSchema) {
    if schema.kinds.len() <= MAX_KINDS {
        for GroupVersionKind { group, version, kind } in &schema.kinds {
            let _ = write!(out, " {group}/{version}/{kind}");
        }
    }
    if let Some(scalar) = &schema.scalar {
        let _ = write!(out, " = {}", render_shape(scalar));
    }
    if schema.atomic {
        out.push_str(" atomic");
    }
}

fn field_line(field: &FieldSchema, facts: &GoFieldFacts) -> String {
    let numbers: Vec<String> = facts.numbers.iter().map(u32::to_string).collect();
    let numbers = if numbers.is_empty() { "-".to_owned() } else { numbers.join(".") };
    let mut out = format!("{} {numbers} {}", field.name, render_shape(&field.shape));
    let flags = [
        (" required", field.required),
        (" pointer", facts.pointer),
        (" omitempty", facts.omit_empty),
        (" omitzero", facts.omit_zero),
    ];
    out.extend(flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)));
    let keys = field.list_map_keys.join(",");
    for (flag, value) in [
        ("default", field.default.clone()),
        ("patch", field.patch_strategy.clone()),
        ("merge-key", field.merge_key.clone()),
        ("list", field.list_type.clone()),
        ("keys", (!keys.is_empty()).then_some(keys)),
        ("map", field.map_type.clone()),
        ("rules", (!facts.rules.is_empty()).then(|| facts.rules.join(","))),
        // This comes last, because its values may have spaces.
        ("enum", (!facts.values.is_empty()).then(|| facts.values.join("|"))),
    ] {
        if let Some(value) = value {
            let _ = write!(out, " {flag}={value}");
        }
    }
    out
}

fn render_shape(shape: &ValueShape) -> String {
    match shape {
        ValueShape::Scalar(name) => (*name).to_owned(),
        ValueShape::Type(name) => name.clone(),
        ValueShape::List(inner) => format!("[{}]", render_shape(inner)),
        ValueShape::Map(inner) => format!("{{{}}}", render_shape(inner)),
    }
}
