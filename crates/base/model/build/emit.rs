//! Writes the Rust source: an enum for each set of values, and a module of fields for each type.

use heck::ToUpperCamelCase as _;

use crate::names::{constant_name, module_name, plural};
use crate::table::{FieldEntry, Table, TypeRole};

/// The source of the module `generated`.
pub(crate) fn source(table: &Table) -> String {
    let mut out = String::new();
    for (name, values) in &table.enums {
        let variants = values.split('|').map(|value| format!("{} = {value:?},", value.to_upper_camel_case()));
        out += &format!("choices! {{ {name} {{ {} }} }}\n", variants.collect::<String>());
    }
    let mut tags = String::new();
    for (name, entry) in &table.types {
        let (parent, kind) = match entry.role {
            TypeRole::Scalar => continue,
            TypeRole::Kind(kind) => {
                ("xebec_apimachinery::object::Object".to_owned(), kind_constant(name, kind))
            }
            TypeRole::KindGroup => ("xebec_apimachinery::object::Object".to_owned(), String::new()),
            TypeRole::Part => {
                tags += &format!("pub enum {name} {{}}\n");
                out += &format!("pub type {name} = crate::field::Part<tags::{name}>;\n");
                (format!("crate::generated::{name}"), String::new())
            }
        };
        let fields = constants(table, &parent, &[], &[name]);
        out += &format!("#[doc(hidden)] pub mod {} {{\n{kind}{fields}}}\n", module_name(name));
    }
    out + &format!("#[doc(hidden)] pub mod tags {{\n{tags}}}\n")
}

fn kind_constant(name: &str, group_version_kind: &str) -> String {
    let [group, version, kind] = group_version_kind.split('/').collect::<Vec<_>>()[..] else {
        panic!("{name} has more than one kind");
    };
    let plural = plural(kind);
    format!(
        "pub const KIND: crate::BuiltInKind = \
         crate::BuiltInKind {{ group: {group:?}, version: {version:?}, name: {kind:?}, plural: {plural:?} }};\n"
    )
}

/// The constants of the last of `owners`, which is at `path` in `parent`. A field that has fields of its own
/// also gets a module with those.
fn constants(table: &Table, parent: &str, path: &[&str], owners: &[&str]) -> String {
    let owner = *owners.last().expect("a type was given");
    let entry = &table.types[owner];
    // The module `object` has these for all kinds.
    let is_generic = |key: &str| {
        let is_object = entry.role != TypeRole::Part && !matches!(owner, "Object" | "List");
        is_object && matches!(key, "apiVersion" | "kind" | "metadata")
    };
    let mut out = String::new();
    for (key, field) in entry.fields.iter().filter(|(key, _)| !is_generic(key)) {
        let path = [path, &[*key]].concat();
        out += &format!(
            "pub const {}: crate::field::Field<{parent}, {}> = crate::field::Field::new(&{path:?});\n",
            constant_name(key),
            field_type(table, field)
        );
        let is_part = table.types.get(&field.inner).is_some_and(|inner| inner.role == TypeRole::Part);
        if is_part && field.nesting.is_empty() && !owners.contains(&field.inner.as_str()) {
            let nested = constants(table, parent, &path, &[owners, &[field.inner.as_str()]].concat());
            out += &format!("pub mod r#{} {{\n{nested}}}\n", module_name(key));
        }
    }
    out
}

fn field_type(table: &Table, field: &FieldEntry) -> String {
    let choice = table.enums.iter().find(|(_, values)| Some(**values) == field.values);
    let scalar = |name: &str| format!("crate::field::{name}");
    let inner = match (choice, field.inner.as_str()) {
        (Some((name, _)), _) => format!("crate::generated::{name}"),
        (_, "string") => scalar("Text"),
        (_, "int32" | "int64") => scalar("Integer"),
        (_, "bool") => scalar("Boolean"),
        (_, "bytes") => scalar("Bytes"),
        (_, "IntOrString") => scalar("IntOrText"),
        (_, name @ ("Time" | "MicroTime")) => scalar(name),
        (_, "Quantity") => "xebec_apimachinery::quantity::Quantity".to_owned(),
        (_, "any" | "double") => scalar("Json"),
        (_, name) if table.types[name].role == TypeRole::Scalar => scalar("Json"),
        (_, name) => format!("crate::generated::{name}"),
    };
    let wrap =
        |inner, bracket| format!("crate::field::{}<{inner}>", if bracket == '[' { "List" } else { "Map" });
    field.nesting.chars().rev().fold(inner, wrap)
}
