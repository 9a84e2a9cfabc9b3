//! Common requirements for all kinds in the resource table. The rules of each kind are tested by
//! their complete output.

mod rules;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::custom::CustomKind;
use xebec_kinds::resource::Resource;
use xebec_kinds::{decoding, resource_table};

use super::find_built_in;
use crate::preparation::{prepare_create, prepare_update};
use crate::validation_of;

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
    prepare_create(row, &mut object);
    row.strategy.default_fields(&mut object);
    object
}

fn format_errors(errors: &[FieldError]) -> String {
    errors.iter().map(|e| format!("{}: {}\n", e.field, e.message)).collect()
}

/// The violations of a new object.
fn create_errors(value: &Value) -> String {
    let object = admitted(value);
    let validation = validation_of(row(&object));
    format_errors(&[validation.validate(&object), validation.validate_create(&object)].concat())
}

/// The violations of an update.
fn update_errors(new: &Value, old: &Value) -> String {
    let old = admitted(old);
    let mut new = object(new);
    let row = row(&new);
    prepare_update(row, &mut new, &old);
    row.strategy.default_fields(&mut new);
    format_errors(&validation_of(row).validate_update(&new, &old))
}

fn minimal(row: &Resource) -> Value {
    let metadata = if row.namespaced { json!({"name": "a", "namespace": "b"}) } else { json!({"name": "a"}) };
    json!({"apiVersion": row.api_version(), "kind": row.kind(), "metadata": metadata})
}

#[test]
fn every_built_in_kind_has_a_validation() {
    let of_subresources = resource_table::all().iter().flat_map(|row| row.subresources);
    let of_subresources = of_subresources.filter_map(|name| resource_table::subresource_kind(name));
    for row in resource_table::served().chain(of_subresources) {
        assert!(find_built_in(row).is_some(), "{} {}", row.api_version(), row.kind());
    }
}

#[test]
fn a_custom_kind_with_a_built_in_name_has_only_the_rules_of_its_definition() {
    let names = json!({"plural": "pods", "kind": "Pod"});
    let scale = json!({"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"});
    let versions = json!([{"name": "v1", "served": true, "storage": true, "subresources": {"scale": scale}}]);
    let definition = object(&json!({"metadata": {"name": "pods.a.io"},
        "spec": {"group": "a.io", "scope": "Namespaced", "names": names, "versions": versions},
        "status": {"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]}}));
    let kind = CustomKind::from_definition(&definition, None).expect("it is established");
    let validation = validation_of(kind.storage());
    let pod = object(&json!({"spec": {"replicas": -1}}));
    assert_eq!(
        format_errors(&[validation.validate(&pod), validation.validate_create(&pod)].concat()),
        ".spec.replicas: Invalid value: -1: should be a non-negative integer\n"
    );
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
            errors.extend(validation_of(row).validate(&object));
            assert_eq!(format_errors(&errors), "", "{} {}", object.kind(), object.name());
            count += 1;
        }
    }
    assert!(count >= 14, "{count} documents");
}

fn exercise(row: &Resource, mut object: Object) {
    let old = object.clone();
    prepare_create(row, &mut object);
    prepare_update(row, &mut object, &old);
    row.strategy.default_fields(&mut object);
    let _ = validation_of(row).validate(&object);
    let _ = validation_of(row).validate_create(&object);
    let _ = validation_of(row).validate_update(&object, &old);
    let _ = xebec_kinds::table_view::cells(row, &object, true, true, NOW);
    let _ = crate::metadata::validate(row, &object);
}
