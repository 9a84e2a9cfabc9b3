//! Stage 4: checks that the body is an object of the requested kind, name and namespace, that it is
//! not nested too deeply, and that the kind has all of its fields.

use xebec_apimachinery::error::{ApiError, FieldError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::decoding;
use xebec_kinds::resource::Resource;
use xebec_model::object;
use xebec_model::object::metadata::{GENERATE_NAME, NAME, NAMESPACE, RESOURCE_VERSION, UID};

use crate::object_rules::depth;
use crate::{FieldValidation, RequestContext, Target};

/// The kind of request body. Unknown fields make a complete object a `BadRequest`, and the result of a
/// patch `Invalid`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyKind {
    /// A complete object.
    Whole,
    /// The result of a patch.
    Patch,
}

/// Checks a body against the request's target and sets `apiVersion`, `kind` and the namespace if they
/// are missing.
pub(crate) fn run(
    ctx: &RequestContext,
    object: &mut Object,
    target: &Target,
    body_kind: BodyKind,
) -> Result<(), ApiError> {
    // This check comes first, because the following ones recurse into the object.
    depth::check(object)?;
    check_identity(object, target)?;
    check_fields(ctx, object, target, body_kind)
}

/// The part of [`run`] that also fits a partial object.
pub(crate) fn check_identity(object: &mut Object, target: &Target) -> Result<(), ApiError> {
    check_blank_name(object, target)?;
    check_metadata_shape(object)?;
    check_type(object, target)?;
    check_name_and_namespace(object, target)
}

/// Handles duplicate fields, which only the REST API can detect. `whole` is the body unless it is a
/// patch. Its refusal also names its unknown fields, as in Kubernetes.
pub(crate) fn check_duplicates(
    ctx: &RequestContext,
    row: &Resource,
    whole: Option<&Object>,
    duplicates: &[String],
) -> Result<(), ApiError> {
    let is_refused = !duplicates.is_empty() && ctx.field_validation == FieldValidation::Strict;
    let mut messages = Vec::new();
    if let Some(object) = whole
        && is_refused
    {
        depth::check(object)?;
        messages =
            describe_unknown(&decoding::decode_and_prune(row, &mut object.clone()).unwrap_or_default());
    }
    messages.extend(duplicates.iter().map(|field| format!("duplicate field {field:?}")));
    report_fields(ctx, row, whole.map_or(BodyKind::Patch, |_| BodyKind::Whole), messages)
}

fn describe_unknown(fields: &[FieldError]) -> Vec<String> {
    fields.iter().map(|error| format!("unknown field {:?}", error.field)).collect()
}

/// Refuses the request, adds warnings, or does nothing, as the request's field validation says.
fn report_fields(
    ctx: &RequestContext,
    row: &Resource,
    body_kind: BodyKind,
    messages: Vec<String>,
) -> Result<(), ApiError> {
    match ctx.field_validation {
        FieldValidation::Strict if !messages.is_empty() => Err(strict_error(row, body_kind, &messages)),
        FieldValidation::Warn => {
            messages.into_iter().for_each(|messages| ctx.warnings.add(messages));
            Ok(())
        }
        _ => Ok(()),
    }
}

/// The error for unknown fields, with the message of Kubernetes, which clients parse.
fn strict_error(row: &Resource, body_kind: BodyKind, messages: &[String]) -> ApiError {
    let detail = format!("strict decoding error: {}", messages.join(", "));
    match body_kind {
        BodyKind::Whole => not_an_object(row, &detail),
        BodyKind::Patch => {
            let cause = FieldError::new("FieldValueInvalid", "patch", format!("Invalid value: {detail}"));
            ApiError::invalid(row.group(), row.kind(), "", vec![cause])
        }
    }
}

/// The error for a body that is not an object of its kind, as in Kubernetes.
fn not_an_object(row: &Resource, detail: &str) -> ApiError {
    let version = row.version();
    let kind = row.kind();
    bad_request(format!("{kind} in version {version:?} cannot be handled as a {kind}: {detail}"))
}

/// Checks the names and types of the fields.
fn check_fields(
    ctx: &RequestContext,
    object: &mut Object,
    target: &Target,
    body_kind: BodyKind,
) -> Result<(), ApiError> {
    let row = &target.row;
    let explained = ctx.field_validation == FieldValidation::Explained;
    let decoded =
        if explained { decoding::decode(row, object) } else { decoding::decode_and_prune(row, object) };
    match decoded {
        Ok(unknown) if unknown.is_empty() => Ok(()),
        Ok(unknown) if explained => Err(ApiError::invalid(row.group(), row.kind(), object.name(), unknown)),
        Ok(unknown) => report_fields(ctx, row, body_kind, describe_unknown(&unknown)),
        Err(cause) if explained || body_kind == BodyKind::Patch => {
            Err(ApiError::invalid(row.group(), row.kind(), object.name(), vec![cause]))
        }
        Err(cause) => Err(not_an_object(row, &format!("{}: {}", cause.field, cause.message))),
    }
}

/// A body may leave its name to the URL. A blank one is what an unset variable of a template leaves.
fn check_blank_name(object: &Object, target: &Target) -> Result<(), ApiError> {
    if target.name.is_empty() || !target.subresource.is_empty() || !object.name().is_empty() {
        return Ok(());
    }
    let metadata = object::METADATA.untyped().get(object).as_object();
    if metadata.is_some_and(|fields| fields.keys().any(|key| key == NAME.name())) {
        return Err(bad_request(format!("{NAME}: must be {:?}, as on the request", target.name)));
    }
    Ok(())
}

fn check_metadata_shape(object: &mut Object) -> Result<(), ApiError> {
    match object::METADATA.json(object) {
        None => object::METADATA.set(object, json!({})),
        Some(value) if value.is_object() => {}
        Some(_) => return Err(bad_request("metadata: expected an object")),
    }
    for field in [NAME, GENERATE_NAME, NAMESPACE, UID, RESOURCE_VERSION] {
        match field.json(object) {
            // It may be there as null.
            None => drop(field.remove(object)),
            Some(value) if value.is_string() => {}
            Some(_) => return Err(bad_request(format!("{field}: expected a string"))),
        }
    }
    Ok(())
}

fn check_type(object: &mut Object, target: &Target) -> Result<(), ApiError> {
    let expected = target.row.api_version();
    for (field, expected) in [(object::API_VERSION, expected.as_str()), (object::KIND, target.row.kind())] {
        let found = field.get(object);
        if found.is_empty() {
            field.set(object, expected);
        } else if found != expected {
            let message = format!(
                "the object provided is unrecognized: {field} is {found:?}, but {} takes {expected:?}",
                target.qualified()
            );
            return Err(bad_request(message));
        }
    }
    Ok(())
}

fn check_name_and_namespace(object: &mut Object, target: &Target) -> Result<(), ApiError> {
    let name = object.name();
    if !target.name.is_empty() && !name.is_empty() && name != target.name {
        let message = format!(
            "the name of the object ({name}) does not match the name on the request ({})",
            target.name
        );
        return Err(bad_request(message));
    }
    if !target.name.is_empty() && name.is_empty() {
        NAME.set(object, target.name.as_str());
    }
    if !target.row.namespaced {
        NAMESPACE.remove(object);
        return Ok(());
    }
    let namespace = object.namespace();
    if !namespace.is_empty() && namespace != target.namespace {
        let message = format!(
            "the namespace of the object ({namespace}) does not match the namespace on the request ({})",
            target.namespace
        );
        return Err(bad_request(message));
    }
    NAMESPACE.set(object, target.namespace.as_str());
    Ok(())
}
