//! Delete options in request bodies, and the errors for invalid options.

use xebec_apimachinery::error::{ApiError, FieldError, bad_request};
pub(crate) use xebec_model::delete_options::IGNORE_STORE_READ_ERROR_WITH_CLUSTER_BREAKING_POTENTIAL as ONLY_IF_UNREADABLE;
use xebec_model::delete_options::{self, preconditions};
use xebec_model::field::{Field, FieldType};

use crate::{DeleteOptions, Propagation};

/// The maximum length of a field manager, which is stored with every object that it writes.
pub(crate) const MAX_MANAGER_BYTES: usize = 128;
/// What a negative grace period means in Kubernetes. Zero would not wait for the node.
pub(crate) const NEGATIVE_GRACE_SECONDS: u64 = 1;

/// Parses a `DeleteOptions` object, the body of a delete and a part of an Eviction. Also returns
/// whether this is a dry run.
///
/// # Errors
/// `Invalid`, naming the option; `BadRequest` for an object of another kind.
pub(crate) fn parse_delete_options(
    body: &xebec_model::DeleteOptions,
) -> Result<(DeleteOptions, bool), ApiError> {
    let kind = delete_options::KIND.get(body);
    if !matches!(kind, "" | "DeleteOptions") {
        return Err(bad_request(format!("expected DeleteOptions in the body of a delete, found {kind}")));
    }
    check_type(body, delete_options::DRY_RUN, "a list, such as [\"All\"]")?;
    check_type(body, delete_options::ORPHAN_DEPENDENTS, "a boolean")?;
    check_type(body, delete_options::PRECONDITIONS, "a map")?;
    for field in [delete_options::PROPAGATION_POLICY, preconditions::UID, preconditions::RESOURCE_VERSION] {
        check_type(body, field, "a string")?;
    }
    check_type(body, ONLY_IF_UNREADABLE, "a boolean")?;
    refuse_only_if_unreadable(ONLY_IF_UNREADABLE.get(body))?;
    let dry_run_values = delete_options::DRY_RUN.get(body);
    if dry_run_values.clone().count() != dry_run_values.len() {
        let detail = "Invalid value: must be a list, such as [\"All\"]";
        return Err(invalid(delete_options::DRY_RUN.name(), detail));
    }
    let grace_seconds = match delete_options::GRACE_PERIOD_SECONDS.json(body) {
        None => None,
        Some(value) if value.as_i64().is_some_and(i64::is_negative) => Some(NEGATIVE_GRACE_SECONDS),
        Some(value) => Some(value.as_u64().ok_or_else(|| {
            let detail = format!("Invalid value: {value}: must be a non-negative integer");
            invalid(delete_options::GRACE_PERIOD_SECONDS.name(), detail)
        })?),
    };
    let orphan = delete_options::ORPHAN_DEPENDENTS.find(body);
    let options = DeleteOptions {
        grace_seconds,
        uid: preconditions::UID.find(body).map(str::to_owned),
        resource_version: preconditions::RESOURCE_VERSION.find(body).map(str::to_owned),
        propagation: propagation(delete_options::PROPAGATION_POLICY.find(body), orphan)?,
    };
    Ok((options, dry_run(dry_run_values)?))
}

/// An option of the wrong type would read as not set. That would turn a dry run into a real delete.
fn check_type<T: FieldType>(
    body: &xebec_model::DeleteOptions,
    option: Field<xebec_model::DeleteOptions, T>,
    expected: &str,
) -> Result<(), ApiError> {
    if option.is_set(body) && option.find(body).is_none() {
        return Err(invalid(&option.to_string(), format!("Invalid value: must be {expected}")));
    }
    Ok(())
}

/// With this option, Kubernetes deletes only an object that it cannot read. Ignoring it would delete a sound one.
pub(crate) fn refuse_only_if_unreadable(is_set: bool) -> Result<(), ApiError> {
    if is_set {
        return Err(invalid(
            ONLY_IF_UNREADABLE.name(),
            "Forbidden: an ordinary delete also removes an unreadable object",
        ));
    }
    Ok(())
}

/// The propagation policy, from `propagationPolicy` or the deprecated `orphanDependents`.
pub(crate) fn propagation(policy: Option<&str>, orphan: Option<bool>) -> Result<Propagation, ApiError> {
    match (policy, orphan) {
        (None, None) => Ok(Propagation::Unspecified),
        (Some("Background"), None) | (None, Some(false)) => Ok(Propagation::Background),
        (Some("Foreground"), None) => Ok(Propagation::Foreground),
        (Some("Orphan"), None) | (None, Some(true)) => Ok(Propagation::Orphan),
        (Some(_), Some(_)) => {
            let detail = "Invalid value: orphanDependents and deletionPropagation cannot be both set";
            Err(invalid("propagationPolicy", detail))
        }
        (Some(other), None) => {
            Err(not_supported("propagationPolicy", other, &["Foreground", "Background", "Orphan"]))
        }
    }
}

/// Whether a request is a dry run.
pub(crate) fn dry_run<'a>(values: impl Iterator<Item = &'a str>) -> Result<bool, ApiError> {
    let mut dry = false;
    for value in values {
        match value {
            "All" => dry = true,
            other => return Err(not_supported("dryRun", other, &["All"])),
        }
    }
    Ok(dry)
}

/// Rejects a field manager that is too long.
pub(crate) fn check_manager_length(manager: &str) -> Result<(), ApiError> {
    if manager.len() > MAX_MANAGER_BYTES {
        let detail = format!("Too long: may not be more than {MAX_MANAGER_BYTES} bytes");
        return Err(invalid("fieldManager", detail));
    }
    Ok(())
}

/// The error for an option with an unsupported value.
pub(crate) fn not_supported(name: &str, value: &str, supported: &[&str]) -> ApiError {
    invalid(name, FieldError::not_supported(name, value, supported).message)
}

/// The error for an option with an invalid value.
pub(crate) fn invalid(name: &str, detail: impl Into<String>) -> ApiError {
    ApiError::invalid("meta.k8s.io", "Options", "", vec![FieldError::invalid(name, detail)])
}
