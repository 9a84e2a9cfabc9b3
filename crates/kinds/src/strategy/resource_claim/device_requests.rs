//! The validation of what a claim or a class says about devices.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_cel::{Environment, Type};

use crate::field_ref::FieldRef;

/// The limit of the lists in a claim, as in Kubernetes.
const MAX_ITEMS: usize = 32;
const MAX_SUBREQUESTS: usize = 8;
const MAX_EXPRESSION_BYTES: usize = 10 * 1024;

/// Validates the field `devices` of a claim's spec.
pub(super) fn validate(devices: &FieldRef<'_>) -> Vec<FieldError> {
    let (mut errors, mut names) = (Vec::new(), Vec::new());
    for field in ["requests", "constraints", "config"] {
        devices.key(field).validate_max_items(MAX_ITEMS, &mut errors);
    }
    for request in devices.items("requests").into_iter().take(MAX_ITEMS) {
        add_name("", &request, &mut names, &mut errors);
        let (exact, ranked) = (request.key("exactly"), request.items("firstAvailable"));
        request.key("firstAvailable").validate_max_items(MAX_SUBREQUESTS, &mut errors);
        match (exact.is_set(), ranked.is_empty()) {
            (true, true) => validate_request(&exact, &mut errors),
            (false, false) => {}
            _ => errors.push(request.required("exactly one of `exactly` or `firstAvailable` is required")),
        }
        for subrequest in ranked.into_iter().take(MAX_SUBREQUESTS) {
            add_name(&format!("{}/", request.text_of("name")), &subrequest, &mut names, &mut errors);
            validate_request(&subrequest, &mut errors);
        }
    }
    devices.items("constraints").iter().for_each(|constraint| validate_constraint(constraint, &mut errors));
    let rules = devices.items("constraints").into_iter().chain(devices.items("config"));
    for reference in rules.flat_map(|rule| rule.items("requests")) {
        if !names.iter().any(|name| name == reference.text()) {
            errors
                .push(reference.invalid("must be the name of a request in the claim, or REQUEST/SUBREQUEST"));
        }
    }
    errors
}

fn add_name(prefix: &str, request: &FieldRef<'_>, names: &mut Vec<String>, errors: &mut Vec<FieldError>) {
    let field = request.key("name");
    field.require(name::dns_label, errors);
    let name = format!("{prefix}{}", field.text());
    if names.contains(&name) { errors.push(field.duplicate()) } else { names.push(name) }
}

fn validate_request(request: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    request.key("deviceClassName").require(name::dns_subdomain, errors);
    request.key("allocationMode").validate_one_of(&["All", "ExactCount"], errors);
    request.key("count").validate_not_negative(errors);
    validate_selectors(request, errors);
    if request.key("adminAccess").is_true() {
        errors.push(request.key("adminAccess").forbidden("not supported: each device belongs to one claim"));
    }
    if request.key("capacity").key("requests").is_set() {
        errors
            .push(request.key("capacity").forbidden("not supported: compare device.capacity in a selector"));
    }
    if !request.items("derivedAttributes").is_empty() {
        errors.push(
            request.key("derivedAttributes").forbidden("not supported: use the attributes of the driver"),
        );
    }
}

fn validate_constraint(constraint: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let fields = ["matchAttribute", "distinctAttribute"].map(|field| constraint.key(field));
    match fields.iter().filter(|field| field.is_set()).collect::<Vec<_>>().as_slice() {
        [attribute] if attribute.text().contains('/') => {}
        [attribute] => errors.push(attribute.invalid("must include a domain, such as example.com/numa")),
        _ => errors
            .push(constraint.required("exactly one of `matchAttribute` or `distinctAttribute` is required")),
    }
}

/// Validates the field `selectors` of a request or of a class's spec.
pub(super) fn validate_selectors(parent: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    parent.key("selectors").validate_max_items(MAX_ITEMS, errors);
    let environment = Environment::default().with("device", Type::declared_device());
    for selector in parent.items("selectors").iter().take(MAX_ITEMS) {
        let expression = selector.key("cel").key("expression");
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
