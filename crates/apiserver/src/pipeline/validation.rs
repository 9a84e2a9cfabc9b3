//! Stage 7: validates the metadata and then the fields of the kind.
//!
//! The response lists all violations at once. An update may keep violations that the stored object
//! already has.

use std::collections::HashSet;

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_kinds::custom::DEFINITIONS;
use xebec_kinds::metadata;
use xebec_kinds::object_part::ObjectPart;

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
        causes.extend(row.strategy.validate_status(new, old));
        causes.extend(certificate_fields::check_status(row, new, old, admission.now));
    }
    if causes.is_empty() {
        return Ok(());
    }
    Err(ApiError::invalid(row.group(), row.kind(), new.name(), causes))
}

pub(crate) fn run(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let mut causes = match old {
        None => metadata::validate(row, new),
        Some(old) => metadata::validate_update(new, old),
    };
    let mut own = row.strategy.validate(new);
    if let Some(old) = old
        && !own.is_empty()
    {
        // Violations in the stored object may stay. Otherwise its status could not be updated, and
        // it could not be deleted.
        let known: HashSet<_> = row.strategy.validate(old).into_iter().collect();
        own.retain(|cause| !known.contains(cause));
    }
    causes.extend(own);
    if row.storage_name() == DEFINITIONS {
        causes.extend(schema_rules::check(new, old));
    }
    causes.extend(certificate_fields::check(row, new, old));
    causes.extend(match old {
        None => row.strategy.validate_create(new),
        Some(old) => {
            // The stored object may predate a default or the normal form. Neither is a change.
            let mut old = old.clone();
            super::defaulting::run(admission, &mut old);
            row.strategy.validate_part_update(admission.target.part().unwrap_or(ObjectPart::Whole), new, &old)
        }
    });
    if !causes.is_empty() {
        return Err(ApiError::invalid(row.group(), row.kind(), new.name(), causes));
    }
    signing_request::check(admission, new, old)?;
    signer_access::check(admission, new, old)?;
    routing_size::check(admission, new, old)?;
    namespace_limits::check(admission, new, old)?;
    escalation::check(admission, new, old)
}
