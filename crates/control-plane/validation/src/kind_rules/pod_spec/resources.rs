//! Validates resource requests and limits.

use std::cmp::Ordering;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::Map;
use xebec_model::resources::HUGE_PAGES_PREFIX;
use xebec_model::{ResourceRequirements, resource_requirements};

use crate::field_ref::FieldRef;

/// Validates the `resources` of a container.
pub(super) fn validate(resources: &FieldRef<'_, ResourceRequirements>, errors: &mut Vec<FieldError>) {
    let requests = resources.at(resource_requirements::REQUESTS);
    let limits = resources.at(resource_requirements::LIMITS);
    for list in [&limits, &requests] {
        validate_amounts(list, errors);
    }
    for (resource, request) in requests.entries() {
        let limit = limits.key(resource);
        let (Some(requested), Some(max)) = (request.quantity(), limit.quantity()) else { continue };
        let native = is_native(resource) && !resource.starts_with(HUGE_PAGES_PREFIX);
        let relation = match requested.partial_cmp(&max) {
            Some(Ordering::Greater) => "less than or equal to",
            Some(Ordering::Less) if !native => "equal to",
            _ => continue,
        };
        let message =
            format!("Invalid value: {}: must be {relation} {resource} limit of {max}", request.value);
        errors.push(FieldError::invalid(&requests.path, message));
    }
}

fn validate_amounts(list: &FieldRef<'_, Map<Quantity>>, errors: &mut Vec<FieldError>) {
    for (resource, amount) in list.entries() {
        if let Err(why) = name::qualified(resource) {
            errors.push(amount.invalid(&why));
        } else if !is_known(resource) {
            errors.push(amount.invalid("must be a standard resource for containers"));
        }
        let Some(value) = amount.quantity() else { continue };
        if value.is_negative() {
            errors.push(amount.invalid("must be greater than or equal to 0"));
        }
        if !is_native(resource) && value.millis() % 1000 != 0 {
            errors.push(amount.invalid("must be an integer"));
        }
    }
}

/// Whether Kubernetes defines the resource. Only these resources can be fractional and have requests
/// below the limits.
fn is_native(resource: &str) -> bool {
    !resource.contains('/') || resource.contains("kubernetes.io/")
}

fn is_known(resource: &str) -> bool {
    matches!(resource, "cpu" | "memory" | "ephemeral-storage")
        || resource.starts_with(HUGE_PAGES_PREFIX)
        || resource.contains('/')
}
