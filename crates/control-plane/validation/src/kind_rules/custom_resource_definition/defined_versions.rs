//! Validates the versions of a CustomResourceDefinition, except for the content of their schemas.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_json::json;
use xebec_kinds::custom::{MAX_PATH_FIELDS, split_path};
use xebec_model::field::{List, Text};
use xebec_model::{
    CustomResourceColumnDefinition, CustomResourceDefinitionVersion, CustomResourceSubresourceScale,
    JsonSchema, SelectableField, custom_resource_column_definition as column,
    custom_resource_definition_version as version, custom_resource_subresource_scale as scale,
    json_schema as schema, selectable_field,
};

use crate::field_ref::FieldRef;

const MAX_VERSIONS: usize = 256;
const MAX_COLUMNS: usize = 256;
const MAX_SELECTABLE_FIELDS: usize = 8;
const MAX_WARNING_BYTES: usize = 256;
const COLUMN_TYPES: &[&str] = &["boolean", "date", "integer", "number", "string"];
const COLUMN_FORMATS: &[&str] =
    &["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];

pub(super) fn validate(
    list: &FieldRef<'_, List<CustomResourceDefinitionVersion>>,
    errors: &mut Vec<FieldError>,
) {
    list.validate_max_items(MAX_VERSIONS, errors);
    let versions = list.elements();
    let names: Vec<&str> = versions.iter().map(|version| version.get(version::NAME)).collect();
    // The versions themselves are too large to quote.
    let quoted_names = json!(names);
    let summary = <FieldRef>::new(list.path.clone(), Some(&quoted_names));
    if names.iter().collect::<BTreeSet<_>>().len() != names.len() {
        errors.push(summary.invalid("must contain unique version names"));
    }
    if versions.iter().filter(|version| version.get(version::STORAGE)).count() != 1 {
        errors.push(summary.invalid("must have exactly one version marked as storage version"));
    }
    for version in versions.iter().take(MAX_VERSIONS) {
        version.at(version::NAME).require(name::dns1035_label, errors);
        let schema = version.at(version::schema::OPEN_API_V3_SCHEMA);
        if !schema.is_set() {
            errors.push(schema.required("schemas are required"));
        }
        errors.extend(invalid_warning(version));
        validate_columns(&version.at(version::ADDITIONAL_PRINTER_COLUMNS), errors);
        validate_scale(&version.at(version::subresources::SCALE), errors);
        validate_selectable_fields(&version.at(version::SELECTABLE_FIELDS), schema.part(), errors);
    }
}

fn invalid_warning(version: &FieldRef<'_, CustomResourceDefinitionVersion>) -> Option<FieldError> {
    let warning = version.at(version::DEPRECATION_WARNING);
    Some(match warning.value.as_str()? {
        _ if !version.get(version::DEPRECATED) => warning.invalid("can only be set for deprecated versions"),
        "" => warning.invalid("must not be an empty string"),
        text if text.len() > MAX_WARNING_BYTES => warning.too_long(MAX_WARNING_BYTES),
        text if text.contains(char::is_control) => {
            warning.invalid("must only contain printable UTF-8 characters")
        }
        _ => return None,
    })
}

fn validate_columns(
    columns: &FieldRef<'_, List<CustomResourceColumnDefinition>>,
    errors: &mut Vec<FieldError>,
) {
    columns.validate_max_items(MAX_COLUMNS, errors);
    for column in columns.elements().iter().take(MAX_COLUMNS) {
        column.at(column::NAME).require_value(errors);
        column.at(column::TYPE).require_one_of(COLUMN_TYPES, errors);
        column.at(column::FORMAT).validate_one_of(COLUMN_FORMATS, errors);
        if !column.get(column::JSON_PATH).starts_with('.') {
            errors.push(column.at(column::JSON_PATH).invalid("must be a simple json path starting with ."));
        }
    }
}

fn validate_scale(scale: &FieldRef<'_, CustomResourceSubresourceScale>, errors: &mut Vec<FieldError>) {
    if !scale.is_set() {
        return;
    }
    errors.extend(invalid_scale_path(&scale.at(scale::SPEC_REPLICAS_PATH), &[".spec"]));
    errors.extend(invalid_scale_path(&scale.at(scale::STATUS_REPLICAS_PATH), &[".status"]));
    let selector = scale.at(scale::LABEL_SELECTOR_PATH);
    if !selector.is_empty() {
        errors.extend(invalid_scale_path(&selector, &[".spec", ".status"]));
    }
}

fn invalid_scale_path(path: &FieldRef<'_, Text>, roots: &[&str]) -> Option<FieldError> {
    if !roots.iter().any(|root| path.text().starts_with(&format!("{root}."))) {
        return Some(path.invalid(&format!("should be a json path under {}", roots.join(" or "))));
    }
    let is_too_deep = split_path(path.text()).len() > MAX_PATH_FIELDS;
    is_too_deep.then(|| path.invalid(&format!("must have at most {MAX_PATH_FIELDS} fields")))
}

fn validate_selectable_fields(
    fields: &FieldRef<'_, List<SelectableField>>,
    schema: &JsonSchema,
    errors: &mut Vec<FieldError>,
) {
    fields.validate_max_items(MAX_SELECTABLE_FIELDS, errors);
    let mut seen = BTreeSet::new();
    for field in fields.elements().iter().take(MAX_SELECTABLE_FIELDS) {
        let path = field.at(selectable_field::JSON_PATH);
        errors.extend(check_selectable(path.text(), schema).err().map(|detail| path.invalid(detail)));
        path.reject_duplicate(&mut seen, errors);
    }
}

fn check_selectable(path: &str, schema: &JsonSchema) -> Result<(), &'static str> {
    let fields = split_path(path);
    if fields.first() == Some(&"metadata") {
        return Err("must not point to fields in metadata");
    }
    let found = fields.into_iter().try_fold(schema, |parent, field| {
        let additional = || schema::ADDITIONAL_PROPERTIES.find(parent).map(JsonSchema::from_json);
        schema::PROPERTIES.get(parent).get(field).or_else(additional)
    });
    let found = match found {
        Some(found) if path.starts_with('.') => found,
        _ => return Err("is an invalid path: name a field of the schema, such as .spec.color"),
    };
    match schema::TYPE.get(found) {
        "string" | "boolean" | "integer" => Ok(()),
        _ => Err("must point to a field of type string, boolean or integer"),
    }
}
