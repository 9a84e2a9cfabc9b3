//! Common requirements for all kinds in the resource table. The rules of each kind are tested by
//! their complete output.

mod cells;
mod defaults;
mod kubernetes_defaults;
mod rules;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use crate::decoding;
use crate::resource::Resource;
use crate::resource_table;

/// 2026-11-24T10:00:00Z.
const NOW: i64 = 1_795_514_400;

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn row(object: &Object) -> &'static Resource {
    resource_table::by_kind(object.api_version(), object.kind()).expect("a row")
}

/// Decodes and defaults an object, as the API server does.
fn admitted(value: &Value) -> Object {
    let mut object = object(value);
    let row = row(&object);
    let unknown = decoding::decode(row, &mut object).expect("decodes");
    assert_eq!(unknown, [], "unknown fields");
    row.strategy.prepare_create(&mut object);
    row.strategy.default_fields(&mut object);
    object
}

fn format_errors(errors: &[FieldError]) -> String {
    errors.iter().map(|e| format!("{}: {}\n", e.field, e.message)).collect()
}

/// The violations of a new object.
fn create_errors(value: &Value) -> String {
    let object = admitted(value);
    let strategy = &row(&object).strategy;
    format_errors(&[strategy.validate(&object), strategy.validate_create(&object)].concat())
}

/// The violations of an update.
fn update_errors(new: &Value, old: &Value) -> String {
    let old = admitted(old);
    let mut new = object(new);
    let strategy = &row(&new).strategy;
    strategy.prepare_update(&mut new, &old);
    strategy.default_fields(&mut new);
    format_errors(&strategy.validate_update(&new, &old))
}

fn pretty(object: &Object) -> String {
    serde_json::to_string_pretty(object.as_map()).expect("JSON")
}

fn minimal(row: &Resource) -> Value {
    let metadata = if row.namespaced { json!({"name": "a", "namespace": "b"}) } else { json!({"name": "a"}) };
    json!({"apiVersion": row.api_version(), "kind": row.kind(), "metadata": metadata})
}

#[test]
fn every_kind_accepts_a_minimal_object() {
    for row in resource_table::all() {
        let mut object = admitted(&minimal(row));
        if row.kind() == "IPAddress" {
            object.set(&["metadata", "name"], "10.0.0.1");
        }
        assert_eq!(crate::metadata::validate(row, &object), [], "{}", row.kind());
        // Defaults must be known fields with the right types.
        assert_eq!(row.unknown_fields(&object), Ok(Vec::new()), "{}", row.kind());
    }
}

#[test]
fn defaulting_is_idempotent() {
    for row in resource_table::all() {
        let once = admitted(&minimal(row));
        let mut twice = once.clone();
        row.strategy.default_fields(&mut twice);
        assert_eq!(once, twice, "{}", row.kind());
    }
}

#[test]
fn every_kind_has_a_cell_for_each_column() {
    for row in resource_table::all() {
        let object = admitted(&minimal(row));
        for (wide, namespaces) in [(false, false), (true, false), (true, true)] {
            let headers = crate::table_view::headers(row, wide, namespaces);
            let cells = crate::table_view::cells(row, &object, wide, namespaces, NOW);
            assert_eq!(headers.len(), cells.len(), "{}: {headers:?}", row.kind());
        }
    }
}

/// Strategies only get decoded objects. They still must not panic on malformed ones.
#[test]
fn strategies_never_panic() {
    let values = [json!("a"), json!(1), json!([1, "a", {}]), json!({"a": "b"}), json!(true), Value::Null];
    let fields = ["spec", "status", "data", "rules", "subjects", "roleRef", "endpoints", "ports", "metadata"];
    let spec_fields = [
        "containers",
        "template",
        "ports",
        "volumes",
        "selector",
        "strategy",
        "taints",
        "rules",
        "schedulingGates",
        "affinity",
        "volumeClaimTemplates",
    ];
    for row in resource_table::all() {
        for value in &values {
            for field in fields {
                let mut malformed = object(&minimal(row));
                malformed.set(&[field], value.clone());
                exercise(row, malformed);
            }
            for field in spec_fields {
                let mut malformed = object(&minimal(row));
                malformed.set(&["spec", field], value.clone());
                malformed.set(&["spec", "template", "spec", field], value.clone());
                exercise(row, malformed);
            }
        }
    }
}

/// The example manifests are valid.
#[test]
fn examples_are_valid() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../examples/webshop");
    let mut count = 0;
    for entry in std::fs::read_dir(folder).expect("the examples").map(|entry| entry.expect("an entry").path())
    {
        if entry.extension().is_none_or(|ending| ending != "yaml") {
            continue;
        }
        let text = std::fs::read_to_string(&entry).expect("a manifest");
        for document in serde_yaml_ng::Deserializer::from_str(&text) {
            let mut value = <Value as serde::Deserialize>::deserialize(document).expect("YAML");
            if value["metadata"]["namespace"].is_null() && value["kind"] != "Namespace" {
                value["metadata"]["namespace"] = json!("default");
            }
            let object = admitted(&value);
            let row = row(&object);
            let mut errors = crate::metadata::validate(row, &object);
            errors.extend(row.strategy.validate(&object));
            assert_eq!(format_errors(&errors), "", "{} {}", object.kind(), object.name());
            count += 1;
        }
    }
    assert!(count >= 14, "{count} documents");
}

fn exercise(row: &Resource, mut object: Object) {
    let old = object.clone();
    row.strategy.prepare_create(&mut object);
    row.strategy.prepare_update(&mut object, &old);
    row.strategy.default_fields(&mut object);
    let _ = row.strategy.validate(&object);
    let _ = row.strategy.validate_create(&object);
    let _ = row.strategy.validate_update(&object, &old);
    let _ = crate::table_view::cells(row, &object, true, true, NOW);
    let _ = crate::metadata::validate(row, &object);
}
