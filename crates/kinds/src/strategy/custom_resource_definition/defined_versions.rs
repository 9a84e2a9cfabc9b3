//! Validates the versions of a CustomResourceDefinition, except for the content of their schemas.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use xebec_api::error::FieldError;
use xebec_api::name;

use super::validate_count;
use crate::custom::{MAX_PATH_FIELDS, split_path};
use crate::field_ref::FieldRef;

const MAX_VERSIONS: usize = 256;
const MAX_COLUMNS: usize = 256;
const MAX_SELECTABLE_FIELDS: usize = 8;
const MAX_WARNING_BYTES: usize = 256;
const COLUMN_TYPES: &[&str] = &["boolean", "date", "integer", "number", "string"];
const COLUMN_FORMATS: &[&str] =
    &["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];

pub(super) fn validate(list: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_count(list, MAX_VERSIONS, errors);
    let versions = list.elements();
    let names: Vec<&str> = versions.iter().map(|version| version.text_of("name")).collect();
    // The versions themselves are too large to quote.
    let quoted = json!(names);
    let summary = <FieldRef>::new(list.path.clone(), Some(&quoted));
    if names.iter().collect::<BTreeSet<_>>().len() != names.len() {
        errors.push(summary.invalid("must contain unique version names"));
    }
    if versions.iter().filter(|version| version.key("storage").is_true()).count() != 1 {
        errors.push(summary.invalid("must have exactly one version marked as storage version"));
    }
    for version in versions.iter().take(MAX_VERSIONS) {
        version.key("name").require(name::dns1035_label, errors);
        let schema = version.key("schema").key("openAPIV3Schema");
        if !schema.is_set() {
            errors.push(schema.required("schemas are required"));
        }
        errors.extend(invalid_warning(version));
        validate_columns(&version.key("additionalPrinterColumns"), errors);
        validate_scale(&version.key("subresources").key("scale"), errors);
        validate_selectable_fields(&version.key("selectableFields"), schema.value, errors);
    }
}

fn invalid_warning(version: &FieldRef<'_>) -> Option<FieldError> {
    let warning = version.key("deprecationWarning");
    Some(match warning.value.as_str()? {
        _ if !version.key("deprecated").is_true() => {
            warning.invalid("can only be set for deprecated versions")
        }
        "" => warning.invalid("must not be an empty string"),
        text if text.len() > MAX_WARNING_BYTES => warning.too_long(MAX_WARNING_BYTES),
        text if text.contains(char::is_control) => {
            warning.invalid("must only contain printable UTF-8 characters")
        }
        _ => return None,
    })
}

fn validate_columns(columns: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_count(columns, MAX_COLUMNS, errors);
    for column in columns.elements().iter().take(MAX_COLUMNS) {
        if column.key("name").is_empty() {
            errors.push(column.key("name").required(""));
        }
        column.key("type").require_one_of(COLUMN_TYPES, errors);
        column.key("format").validate_one_of(COLUMN_FORMATS, errors);
        if !column.text_of("jsonPath").starts_with('.') {
            errors.push(column.key("jsonPath").invalid("must be a simple json path starting with ."));
        }
    }
}

fn validate_scale(scale: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !scale.is_set() {
        return;
    }
    errors.extend(invalid_scale_path(&scale.key("specReplicasPath"), &[".spec"]));
    errors.extend(invalid_scale_path(&scale.key("statusReplicasPath"), &[".status"]));
    let selector = scale.key("labelSelectorPath");
    if !selector.is_empty() {
        errors.extend(invalid_scale_path(&selector, &[".spec", ".status"]));
    }
}

fn invalid_scale_path(path: &FieldRef<'_>, roots: &[&str]) -> Option<FieldError> {
    if !roots.iter().any(|root| path.text().starts_with(&format!("{root}."))) {
        return Some(path.invalid(&format!("should be a json path under {}", roots.join(" or "))));
    }
    let is_too_deep = split_path(path.text()).len() > MAX_PATH_FIELDS;
    is_too_deep.then(|| path.invalid(&format!("must have at most {MAX_PATH_FIELDS} fields")))
}

fn validate_selectable_fields(fields: &FieldRef<'_>, schema: &Value, errors: &mut Vec<FieldError>) {
    validate_count(fields, MAX_SELECTABLE_FIELDS, errors);
    let mut seen = BTreeSet::new();
    for field in fields.elements().iter().take(MAX_SELECTABLE_FIELDS) {
        let path = field.key("jsonPath");
        errors.extend(check_selectable(path.text(), schema).err().map(|detail| path.invalid(detail)));
        if !seen.insert(path.text()) {
            errors.push(path.duplicate());
        }
    }
}

fn check_selectable(path: &str, schema: &Value) -> Result<(), &'static str> {
    let fields = split_path(path);
    if fields.first() == Some(&"metadata") {
        return Err("must not point to fields in metadata");
    }
    let found = fields.into_iter().try_fold(schema, |parent, field| {
        parent["properties"].get(field).or_else(|| parent.get("additionalProperties"))
    });
    let found = found.filter(|_| path.starts_with('.'));
    match found.ok_or("is an invalid path: name a field of the schema, such as .spec.color")?["type"].as_str()
    {
        Some("string" | "boolean" | "integer") => Ok(()),
        _ => Err("must point to a field of type string, boolean or integer"),
    }
}
