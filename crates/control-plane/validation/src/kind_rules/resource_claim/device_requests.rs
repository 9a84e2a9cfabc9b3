//! The validation of what a claim or a class says about devices.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_cel::{Environment, Type};
use xebec_model::field::{List, Text};
use xebec_model::{
    DeviceClaim, DeviceConstraint, DeviceSelector, ExactDeviceRequest, device_claim,
    device_claim_configuration, device_constraint, device_request, device_selector, device_sub_request,
    exact_device_request as exact,
};

use crate::field_ref::FieldRef;

/// The limit of the lists in a claim, as in Kubernetes.
const MAX_ITEMS: usize = 32;
const MAX_SUBREQUESTS: usize = 8;
const MAX_EXPRESSION_BYTES: usize = 10 * 1024;

/// Validates the field `devices` of a claim's spec.
pub(super) fn validate(devices: &FieldRef<'_, DeviceClaim>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut names = Vec::new();
    devices.at(device_claim::REQUESTS).validate_max_items(MAX_ITEMS, &mut errors);
    devices.at(device_claim::CONSTRAINTS).validate_max_items(MAX_ITEMS, &mut errors);
    devices.at(device_claim::CONFIG).validate_max_items(MAX_ITEMS, &mut errors);
    for request in devices.items(device_claim::REQUESTS).into_iter().take(MAX_ITEMS) {
        add_name("", &request.at(device_request::NAME), &mut names, &mut errors);
        let exact = request.at(device_request::EXACTLY);
        let ranked = request.items(device_request::FIRST_AVAILABLE);
        request.at(device_request::FIRST_AVAILABLE).validate_max_items(MAX_SUBREQUESTS, &mut errors);
        match (exact.is_set(), ranked.is_empty()) {
            (true, true) => validate_request(&exact, &mut errors),
            (false, false) => {}
            _ => errors.push(request.required("exactly one of `exactly` or `firstAvailable` is required")),
        }
        for subrequest in ranked.into_iter().take(MAX_SUBREQUESTS) {
            let prefix = format!("{}/", request.get(device_request::NAME));
            add_name(&prefix, &subrequest.at(device_sub_request::NAME), &mut names, &mut errors);
            validate_request(&subrequest.cast(), &mut errors);
        }
    }
    let constraints = devices.items(device_claim::CONSTRAINTS);
    let config = devices.items(device_claim::CONFIG);
    constraints.iter().for_each(|constraint| validate_constraint(constraint, &mut errors));
    let constrained = constraints.iter().flat_map(|rule| rule.items(device_constraint::REQUESTS));
    let configured = config.iter().flat_map(|rule| rule.items(device_claim_configuration::REQUESTS));
    for reference in constrained.chain(configured) {
        if !names.iter().any(|name| name == reference.text()) {
            errors
                .push(reference.invalid("must be the name of a request in the claim, or REQUEST/SUBREQUEST"));
        }
    }
    errors
}

fn add_name(prefix: &str, field: &FieldRef<'_, Text>, names: &mut Vec<String>, errors: &mut Vec<FieldError>) {
    field.require(name::dns_label, errors);
    let name = format!("{prefix}{}", field.text());
    if names.contains(&name) { errors.push(field.duplicate()) } else { names.push(name) }
}

fn validate_request(request: &FieldRef<'_, ExactDeviceRequest>, errors: &mut Vec<FieldError>) {
    request.at(exact::DEVICE_CLASS_NAME).require(name::dns_subdomain, errors);
    request.at(exact::ALLOCATION_MODE).validate_choice(errors);
    request.at(exact::COUNT).validate_not_negative(errors);
    validate_selectors(&request.at(exact::SELECTORS), errors);
    if request.has(exact::capacity::REQUESTS) {
        let why = "not supported: compare device.capacity in a selector";
        errors.push(request.at(exact::CAPACITY).forbidden(why));
    }
}

fn validate_constraint(constraint: &FieldRef<'_, DeviceConstraint>, errors: &mut Vec<FieldError>) {
    let fields = [device_constraint::MATCH_ATTRIBUTE, device_constraint::DISTINCT_ATTRIBUTE];
    match fields.into_iter().filter_map(|field| constraint.find(field)).collect::<Vec<_>>().as_slice() {
        [attribute] if attribute.text().contains('/') => {}
        [attribute] => errors.push(attribute.invalid("must include a domain, such as example.com/numa")),
        _ => errors
            .push(constraint.required("exactly one of `matchAttribute` or `distinctAttribute` is required")),
    }
}

/// Validates the field `selectors` of a request or of a class's spec.
pub(super) fn validate_selectors(
    selectors: &FieldRef<'_, List<DeviceSelector>>,
    errors: &mut Vec<FieldError>,
) {
    selectors.validate_max_items(MAX_ITEMS, errors);
    let environment = Environment::default().with("device", Type::declared_device());
    for selector in selectors.elements().iter().take(MAX_ITEMS) {
        let expression = selector.at(device_selector::cel::EXPRESSION);
        if expression.text().len() > MAX_EXPRESSION_BYTES {
            errors.push(expression.too_long(MAX_EXPRESSION_BYTES));
            continue;
        }
        match environment.compile(expression.text()) {
            Ok(program) if program.may_return(&Type::Bool) => {}
            Ok(_) => errors.push(expression.invalid("must evaluate to bool")),
            Err(error) => errors.push(expression.invalid(&format!("compilation failed: {error}"))),
        }
    }
}
