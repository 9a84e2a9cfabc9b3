//! The implicit fields of an `x-kubernetes-embedded-resource`: `apiVersion`, `kind` and `metadata`.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_json::Value;
use xebec_model::object::{API_VERSION, KIND, METADATA};
use xebec_model::{ObjectMeta, object_meta};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::Field;
use xebec_schema::{schema_table, strict_decoding};

use crate::findings::{Findings, Violation};

/// Removes and returns the unknown fields of metadata, or finds one of a wrong type.
pub(crate) fn decode_metadata(metadata: &mut Value) -> Result<Vec<FieldError>, FieldError> {
    let schema = schema_table::get(schema_table::OBJECT_META).expect("the table has ObjectMeta");
    strict_decoding::decode(schema, metadata, true)
}

pub(crate) fn validate(resource: &Value, path: &FieldPath<'_>, findings: &mut Findings) {
    for field in [API_VERSION, KIND] {
        if let Some(violation) = check_type_field(field.name(), field.untyped().in_json().get(resource)) {
            findings.add(&path.child(Field(field.name())), violation);
        }
    }
    if let Some(metadata) = METADATA.in_json().json(resource) {
        validate_metadata(metadata, &path.child(Field(METADATA.name())), findings);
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
    let metadata = ObjectMeta::from_json(metadata);
    // A template needs no name.
    if let Some(value) = object_meta::NAME.non_empty(metadata) {
        check(object_meta::NAME.name(), value, name::path_segment);
    }
    if let Some(value) = object_meta::NAMESPACE.non_empty(metadata) {
        check(object_meta::NAMESPACE.name(), value, name::dns_label);
    }
    for (key, value) in object_meta::LABELS.get(metadata) {
        check(object_meta::LABELS.name(), key, name::qualified);
        check(object_meta::LABELS.name(), value, name::label_value);
    }
    for key in object_meta::ANNOTATIONS.get(metadata).keys() {
        check(object_meta::ANNOTATIONS.name(), &key.to_lowercase(), name::qualified);
    }
}
