//! Stage 7: validates the metadata and then the fields of the kind.
//!
//! The response lists all violations at once. An update may keep violations that the stored object
//! already has.

use std::collections::{HashMap, HashSet};

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::DEFINITIONS;
use xebec_model::pod;
use xebec_validation::object_part::ObjectPart;
use xebec_validation::type_rules::BlankValues;
use xebec_validation::{metadata, type_rules, validation_of};

use super::AdmissionContext;
use super::plugins::{routing_size, signer_access, signing_request};
use crate::RequestContext;
use crate::authorizer::{escalation, namespace_limits};
use crate::custom_kinds::schema_rules;
use crate::object_rules::certificate_fields;
use crate::request::option_parsing;

/// Rejects an invalid field manager. One that is derived from the user name always passes, because the
/// user did not choose it.
pub(crate) fn check_manager(ctx: &RequestContext) -> Result<(), ApiError> {
    let manager = ctx.field_manager.as_str();
    if ctx.user.name.ends_with(manager) {
        return Ok(());
    }
    option_parsing::check_manager_length(manager)?;
    if manager.chars().any(char::is_control) {
        return Err(option_parsing::invalid(
            "fieldManager",
            format!("Invalid value: {manager:?}: must be printable"),
        ));
    }
    Ok(())
}

/// Validates the metadata and the status, for an update through a subresource.
pub(crate) fn check_subresource(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: &Object,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let mut causes = metadata::validate_update(new, old);
    if admission.target.subresource == "status" {
        causes.extend(validation_of(row).validate_status(new, old));
        causes.extend(certificate_fields::check_status(row, new, old, admission.now));
    }
    if admission.ctx.is_from_client() {
        let by_type = added_violations(new, Some(old), |object| type_rules::validate_status(row, object));
        add_for_other_fields(&mut causes, by_type);
    }
    if causes.is_empty() {
        return Ok(());
    }
    Err(ApiError::invalid(row.group(), row.kind(), new.name(), causes))
}

/// The part of [`run`] that needs the object without its defaults.
pub(crate) fn find_blanks(admission: &AdmissionContext<'_>, sent: &Object) -> BlankValues {
    if admission.ctx.is_from_client() {
        BlankValues::find(&admission.target.row, sent)
    } else {
        BlankValues::default()
    }
}

pub(crate) fn run(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
    blanks: BlankValues,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let rules = validation_of(row);
    let mut causes = match old {
        None => metadata::validate(row, new),
        Some(old) => {
            let of_prefix =
                added_violations(new, Some(old), |object| metadata::validate_name_prefix(row, object));
            [metadata::validate_update(new, old), of_prefix].concat()
        }
    };
    // The stored object may predate a default or the normal form. Neither is a change.
    let mut defaulted = old.cloned();
    if let Some(old) = &mut defaulted {
        super::defaulting::run(admission, old);
    }
    causes.extend(added_violations(new, defaulted.as_ref(), |object| rules.validate(object)));
    if row.storage_name() == DEFINITIONS {
        causes.extend(schema_rules::check(new, old));
    }
    causes.extend(certificate_fields::check(row, new, old));
    causes.extend(match &defaulted {
        None => rules.validate_create(new),
        Some(old) => {
            rules.validate_part_update(admission.target.part().unwrap_or(ObjectPart::Whole), new, old)
        }
    });
    if admission.ctx.is_from_client() {
        if old.is_none() && row.built_in_kind() == Some(pod::KIND.name) {
            causes.extend(forbid_ephemeral_containers(new));
        }
        let by_type = added_violations(new, defaulted.as_ref(), |object| type_rules::validate(row, object));
        add_for_other_fields(&mut causes, by_type);
        add_for_other_fields(&mut causes, blanks.into_errors(new, defaulted.as_ref()));
    }
    if !causes.is_empty() {
        return Err(ApiError::invalid(row.group(), row.kind(), new.name(), causes));
    }
    signing_request::check(admission, new, old)?;
    signer_access::check(admission, new, old)?;
    routing_size::check(admission, new, old)?;
    namespace_limits::check(admission, new, old)?;
    escalation::check(admission, new, old)
}

/// They have a subresource with its own permission.
fn forbid_ephemeral_containers(new_pod: &Object) -> Option<FieldError> {
    let field = pod::spec::EPHEMERAL_CONTAINERS;
    if field.get(new_pod).is_empty() {
        return None;
    }
    let detail = "Forbidden: cannot be set on create; use the subresource ephemeralcontainers";
    Some(FieldError::new("FieldValueForbidden", field.to_string(), detail))
}

/// The violations that `new` has beyond those of the stored object. An item keeps its violations when it moves within
/// its list. Otherwise an object that an earlier release has accepted could not be changed, nor lose its finalizers.
fn added_violations(
    new: &Object,
    old: Option<&Object>,
    validate: impl Fn(&Object) -> Vec<FieldError>,
) -> Vec<FieldError> {
    let mut causes = validate(new);
    if let Some(old) = old
        && !causes.is_empty()
    {
        let mut known = HashMap::<_, usize>::new();
        for cause in validate(old) {
            *known.entry(without_positions(&cause)).or_default() += 1;
        }
        causes.retain(|cause| match known.get_mut(&without_positions(cause)) {
            Some(count @ 1..) => {
                *count -= 1;
                false
            }
            _ => true,
        });
    }
    causes
}

fn without_positions(cause: &FieldError) -> FieldError {
    let parts = cause.field.split(['[', ']']).filter(|part| part.parse::<usize>().is_err());
    FieldError { field: parts.collect(), ..cause.clone() }
}

/// Adds causes, except for fields that already have one, or that are below such a field.
fn add_for_other_fields(causes: &mut Vec<FieldError>, more: Vec<FieldError>) {
    let mut named: HashSet<_> = causes.iter().map(|cause| cause.field.clone()).collect();
    for cause in more {
        let mut parents = cause.field.match_indices(['.', '[']).map(|(end, _)| &cause.field[..end]);
        if !parents.any(|parent| named.contains(parent)) && named.insert(cause.field.clone()) {
            causes.push(cause);
        }
    }
}
