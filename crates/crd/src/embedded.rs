//! The implicit fields of an `x-kubernetes-embedded-resource`: `apiVersion`, `kind` and `metadata`.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name::{self, RuleResult};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::Field;
use xebec_schema::{schema_table, strict_decoding};

use crate::findings::{Findings, Violation};
use crate::schema_node::text;

/// Removes and returns the unknown fields of metadata, or finds one of a wrong type.
pub(crate) fn decode_metadata(metadata: &mut Value) -> Result<Vec<FieldError>, FieldError> {
    let schema = schema_table::get(schema_table::OBJECT_META).expect("the table has ObjectMeta");
    strict_decoding::decode(schema, metadata, true)
}

pub(crate) fn validate(resource: &Value, path: &FieldPath<'_>, findings: &mut Findings) {
    for field in ["apiVersion", "kind"] {
        if let Some(violation) = check_type_field(field, &resource[field]) {
            findings.add(&path.child(Field(field)), violation);
        }
    }
    if !resource["metadata"].is_null() {
        validate_metadata(&resource["metadata"], &path.child(Field("metadata")), findings);
    }
}

fn check_type_field(field: &str, value: &Value) -> Option<Violation> {
    let detail = match (field, value.as_str()) {
        _ if value.is_null() => return Some(Violation::required("")),
        (_, None) => "must be a string".to_owned(),
        (_, Some("")) => "must not be empty".to_owned(),
        ("kind", Some(kind)) => format!(
            "may have mixed case, but otherwise: {}",
            name::dns1035_label(&kind.to_lowercase()).err()?
        ),
        (_, Some(version)) if version.matches('/').count() > 1 => {
            "must be VERSION or GROUP/VERSION".to_owned()
        }
        _ => return None,
    };
    Some(Violation::invalid(value, &detail))
}

fn validate_metadata(metadata: &Value, path: &FieldPath<'_>, findings: &mut Findings) {
    if let Err(error) = decode_metadata(&mut metadata.clone()) {
        let path = if error.field.is_empty() { *path } else { path.child(Field(&error.field)) };
        return findings.add(&path, Violation::invalid(metadata, &error.message));
    }
    let mut check = |field: &str, value: &str, rule: fn(&str) -> RuleResult| {
        if let Err(why) = rule(value) {
            findings.add(&path.child(Field(field)), Violation::invalid(&value.into(), &why));
        }
    };
    // A template needs no name.
    let given = |field: &str| metadata[field].as_str().filter(|value| !value.is_empty());
    if let Some(value) = given("name") {
        check("name", value, name::path_segment);
    }
    if let Some(value) = given("namespace") {
        check("namespace", value, name::dns_label);
    }
    for (key, value) in metadata["labels"].as_object().into_iter().flatten() {
        check("labels", key, name::qualified);
        check("labels", text(value), name::label_value);
    }
    for (key, _) in metadata["annotations"].as_object().into_iter().flatten() {
        check("annotations", &key.to_lowercase(), name::qualified);
    }
}
