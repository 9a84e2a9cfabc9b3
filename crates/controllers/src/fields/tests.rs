//! The schema check that `fields!` runs for every field, and tests of reading and writing.

use std::fs;
use std::path::Path;

use serde_json::json;
use xebec_schema::schema_table::{self, Scalar, Shape};

use super::typed::{
    Boolean, IntOrText, IntegerList, List, QuantityMap, QuantityValue, Struct, Text, TextList, TextMap, Time,
};
use super::*;

/// Relates the type of a field to the shapes in the schema.
pub(super) trait FieldType {
    fn matches(shape: &Shape) -> bool;
}

impl FieldType for Text {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Scalar(Scalar::String)
    }
}

impl FieldType for Integer {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::Scalar(Scalar::Int32 | Scalar::Int64))
    }
}

impl FieldType for Boolean {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Scalar(Scalar::Bool)
    }
}

impl FieldType for Time {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Type(schema_table::TIME)
    }
}

impl FieldType for QuantityValue {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Type(schema_table::QUANTITY)
    }
}

impl FieldType for QuantityMap {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::Map(value) if QuantityValue::matches(value))
    }
}

impl FieldType for IntOrText {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Type(schema_table::INT_OR_STRING)
    }
}

impl FieldType for Struct {
    fn matches(shape: &Shape) -> bool {
        *shape == Shape::Type(schema_table::RAW_EXTENSION) || struct_type(shape).is_some()
    }
}

impl FieldType for List {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::List(item) if Struct::matches(item))
    }
}

impl FieldType for typed::StorageSize {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::Map(value) if **value == Shape::Type(schema_table::QUANTITY))
    }
}

impl FieldType for IntegerList {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::List(item) if Integer::matches(item))
    }
}

impl FieldType for TextList {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::List(item) if Text::matches(item))
    }
}

impl FieldType for TextMap {
    fn matches(shape: &Shape) -> bool {
        matches!(shape, Shape::Map(value) if Text::matches(value) || **value == Shape::Scalar(Scalar::Bytes))
    }
}

fn struct_type(shape: &Shape) -> Option<&'static schema_table::TypeSchema> {
    let Shape::Type(name) = shape else { return None };
    schema_table::get(name).filter(|schema_type| schema_type.scalar.is_none())
}

/// Checks that each of the schema types, such as `core.v1.Pod`, has the field with the type `T`.
pub(super) fn check_schema<P, T: FieldType>(type_names: &[&str], field: &Field<P, T>) -> Result<(), String> {
    let path = field.path.join(".");
    for name in type_names {
        let root =
            schema_table::all().iter().find(|schema_type| schema_type.name.ends_with(&format!(".{name}")));
        let root = Shape::Type(root.ok_or(format!("unknown type {name}"))?.name);
        let shape =
            field.path.iter().try_fold(&root, |shape, key| Some(&struct_type(shape)?.field(key)?.shape));
        if !T::matches(shape.ok_or(format!("{name} has no field {path}"))?) {
            return Err(format!("{path} has another type in {name}"));
        }
    }
    Ok(())
}

#[test]
fn schema_check_rejects_wrong_paths_and_types() {
    let error = |type_names: &[&str], path| {
        check_schema(type_names, &Field::<Object, Text>::new(path)).expect_err("the declaration is wrong")
    };
    let pod = ["core.v1.Pod"];
    assert_eq!(error(&pod, &["spec", "nodename"]), "core.v1.Pod has no field spec.nodename");
    assert_eq!(error(&pod, &["spec", "volumes", "name"]), "core.v1.Pod has no field spec.volumes.name");
    assert_eq!(error(&pod, &["spec", "priority"]), "spec.priority has another type in core.v1.Pod");
    assert_eq!(error(&["core.v1.Secret", "core.v1.Pod"], &["type"]), "core.v1.Pod has no field type");
    assert_eq!(error(&["core.v1.Pods"], &["kind"]), "unknown type core.v1.Pods");
}

#[test]
fn absent_and_null_fields_read_as_zero_values() {
    let node = crate::ensure::object(json!({"spec": {"podCIDR": null}, "status": null}));
    assert_eq!((node::POD_CIDR.get(&node), node::POD_CIDR.find(&node)), ("", None));
    assert!(!node::UNSCHEDULABLE.get(&node));
    assert!(node::ADDRESSES.get(&node).is_empty());
}

#[test]
fn writes_create_missing_maps_and_keep_unknown_fields() {
    let mut node = crate::ensure::object(json!({"metadata": {"labels": null}, "spec": {"unknown": 1}}));
    object::LABELS.insert(&mut node, "a", "b");
    node::TAINTS.push(&mut node, json!({"key": "k"}));
    let spec = json!({"unknown": 1, "taints": [{"key": "k"}]});
    assert_eq!(node.into_value(), json!({"metadata": {"labels": {"a": "b"}}, "spec": spec}));
}

#[test]
fn removals_create_no_maps() {
    let mut set = crate::ensure::object(json!({"spec": {"minReadySeconds": 5}}));
    workload::MIN_READY_SECONDS.copy(&Object::default(), &mut set);
    workload::READY_REPLICAS.set_or_omit(&mut set, 0);
    object::LABELS.remove_key(&mut set, "a");
    assert_eq!(set.into_value(), json!({"spec": {}}));
}

/// The lines of product code under `path` that index by a string literal.
fn string_indexing(path: &Path) -> Vec<String> {
    if path.file_stem().is_some_and(|stem| stem == "tests") {
        return Vec::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("the directory is readable");
        return entries.flatten().flat_map(|entry| string_indexing(&entry.path())).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Vec::new();
    }
    let source = fs::read_to_string(path).expect("the file is readable");
    let product_lines = source.lines().take_while(|line| *line != "mod tests {");
    product_lines
        .filter(|line| indexes_by_string(line))
        .map(|line| format!("{}: {line}", path.display()))
        .collect()
}

fn indexes_by_string(line: &str) -> bool {
    let ends_expression = |last: char| last.is_alphanumeric() || ")]?".contains(last);
    line.match_indices("[\"").any(|(start, _)| line[..start].ends_with(ends_expression))
}

/// Clippy can disallow methods, but not the index operator.
#[test]
fn product_code_does_not_index_by_string() {
    assert!(indexes_by_string(r#"port["name"]"#) && !indexes_by_string(r#"vec!["IPv4"]"#));
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    assert_eq!(string_indexing(&sources), Vec::<String>::new(), "use `crate::fields`");
}
