//! The schema table is complete: it has the kind of every resource, and exactly the fields that
//! `k8s-openapi` knows.

mod known_fields;

use std::collections::BTreeSet;

use expect_test::expect;

use super::*;
use crate::resource_table;

fn describe_field(type_name: &str, field: &str) -> String {
    let schema = get(type_name).expect("a type");
    format!("{:?}", schema.field(field).expect("a field"))
}

#[test]
fn types_and_fields_are_sorted() {
    let names: Vec<&str> = all().iter().map(|schema| schema.name).collect();
    assert!(names.is_sorted() && names.len() > 400, "{} types", names.len());
    for schema in all() {
        assert!(schema.fields.is_sorted_by_key(|field| field.name), "{}", schema.name);
        assert_eq!(
            schema.scalar.is_some(),
            schema.fields.is_empty() && schema.scalar.is_some(),
            "{}",
            schema.name
        );
        for field in &schema.fields {
            if let Some(name) = field.shape.reference() {
                assert!(
                    get(name).is_some(),
                    "{}.{} is a {name}, which is not in the table",
                    schema.name,
                    field.name
                );
            }
        }
    }
}

#[test]
fn fields_match_kubernetes() {
    expect![[r#"Field { name: "ports", numbers: [6], shape: List(Type("api.core.v1.ContainerPort")), required: false, default: None, patch_strategy: "merge", merge_key: "containerPort", list: Some(Map("containerPort,protocol")), atomic: false, pointer: false, values: "" }"#]]
        .assert_eq(&describe_field("api.core.v1.Container", "ports"));
    expect![[r#"Field { name: "protocol", numbers: [4], shape: Scalar(String), required: false, default: Some("\"TCP\""), patch_strategy: "", merge_key: "", list: None, atomic: false, pointer: false, values: "SCTP|TCP|UDP" }"#]]
        .assert_eq(&describe_field("api.core.v1.ContainerPort", "protocol"));
    expect![[r#"Field { name: "configMap", numbers: [2, 19], shape: Type("api.core.v1.ConfigMapVolumeSource"), required: false, default: None, patch_strategy: "", merge_key: "", list: None, atomic: false, pointer: false, values: "" }"#]]
        .assert_eq(&describe_field("api.core.v1.Volume", "configMap"));
    expect![[r#"Field { name: "finalizers", numbers: [14], shape: List(Scalar(String)), required: false, default: None, patch_strategy: "merge", merge_key: "", list: Some(Set), atomic: false, pointer: false, values: "" }"#]]
        .assert_eq(&describe_field("apimachinery.pkg.apis.meta.v1.ObjectMeta", "finalizers"));
}

#[test]
fn every_resource_has_a_schema() {
    for row in resource_table::all() {
        let schema = of_kind(&row.api_version(), row.kind);
        let schema = schema.unwrap_or_else(|| panic!("{} {} has no schema", row.api_version(), row.kind));
        for name in ["apiVersion", "kind", "metadata"] {
            assert!(schema.field(name).is_some(), "{}.{name}", schema.name);
        }
    }
}

#[test]
fn protobuf_numbers_are_unambiguous() {
    for schema in all() {
        let mut seen: BTreeSet<&[u32]> = BTreeSet::new();
        for field in schema.fields.iter().filter(|field| !field.numbers.is_empty()) {
            assert!(seen.insert(&field.numbers), "{}.{}: {:?}", schema.name, field.name, field.numbers);
        }
        for numbers in &seen {
            let has_field_prefix = (1..numbers.len()).any(|length| seen.contains(&numbers[..length]));
            assert!(
                !has_field_prefix,
                "{}: {numbers:?} has the numbers of another field as a prefix",
                schema.name
            );
        }
    }
}

#[test]
fn invalid_lines_are_reported() {
    for text in [" orphan 1 string", "a.b\n field", "a.b\n field x string", "a.b\n field 1 text", "a.b what"]
    {
        let error = parse::table(text).expect_err("an invalid line");
        assert!(error.starts_with("invalid line in the schema table"), "{error}");
    }
}
