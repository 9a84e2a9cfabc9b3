//! Renders the table as text: one line per type and per field, in a stable order.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use anyhow::{Context, Result};

use super::go_types::{GoFieldFacts, GoTypes};
use super::openapi::{FieldSchema, GroupVersionKind, TypeSchema, ValueShape};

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
    for name in type_names {
        let schema = schemas.get(*name).with_context(|| format!("{name} is not described"))?;
        write_type(&mut out, name, schema);
        let facts = go.fields(name);
        for field in &schema.fields {
            let no_facts = GoFieldFacts::default();
            write_field(&mut out, field, facts.get(&field.name).unwrap_or(&no_facts));
        }
    }
    Ok(out)
}

fn write_type(out: &mut String, name: &str, schema: &TypeSchema) {
    out.push_str(name);
    if schema.kinds.len() <= MAX_KINDS {
        for GroupVersionKind { group, version, kind } in &schema.kinds {
            let _ = write!(out, " {group}/{version}/{kind}");
        }
    }
    if let Some(scalar) = &schema.scalar {
        let _ = write!(out, " = {}", render_shape(scalar));
    }
    out.push_str(if schema.atomic { " atomic\n" } else { "\n" });
}

fn write_field(out: &mut String, field: &FieldSchema, facts: &GoFieldFacts) {
    let numbers: Vec<String> = facts.numbers.iter().map(u32::to_string).collect();
    let numbers = if numbers.is_empty() { "-".to_owned() } else { numbers.join(".") };
    let _ = write!(out, " {} {numbers} {}", field.name, render_shape(&field.shape));
    if field.required {
        out.push_str(" required");
    }
    if facts.pointer && has_zero(&field.shape) {
        out.push_str(" pointer");
    }
    let keys = field.list_map_keys.join(",");
    for (flag, value) in [
        ("default", field.default.clone()),
        ("patch", field.patch_strategy.clone()),
        ("merge-key", field.merge_key.clone()),
        ("list", field.list_type.clone()),
        ("keys", (!keys.is_empty()).then_some(keys)),
        ("map", field.map_type.clone()),
        ("enum", (!facts.values.is_empty()).then(|| facts.values.join("|"))),
    ] {
        if let Some(value) = value {
            let _ = write!(out, " {flag}={value}");
        }
    }
    out.push('\n');
}

/// Whether Go has a zero value for the shape that differs from an absent field.
fn has_zero(shape: &ValueShape) -> bool {
    match shape {
        ValueShape::Scalar(_) => true,
        ValueShape::Type(name) => name.ends_with(".IntOrString"),
        ValueShape::List(_) | ValueShape::Map(_) => false,
    }
}

fn render_shape(shape: &ValueShape) -> String {
    match shape {
        ValueShape::Scalar(name) => (*name).to_owned(),
        ValueShape::Type(name) => name.clone(),
        ValueShape::List(inner) => format!("[{}]", render_shape(inner)),
        ValueShape::Map(inner) => format!("{{{}}}", render_shape(inner)),
    }
}
