//! Validates how a webhook is called: its `clientConfig` and the review versions that it accepts.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_model::field::{List, Text};
use xebec_model::{WebhookClientConfig, service_reference, webhook_client_config};

use crate::field_ref::FieldRef;

pub(super) fn validate_config(config: &FieldRef<'_, WebhookClientConfig>, errors: &mut Vec<FieldError>) {
    let url = config.at(webhook_client_config::URL);
    let service = config.at(webhook_client_config::SERVICE);
    if url.is_set() == service.is_set() {
        errors.push(config.required("exactly one of url or service is required"));
    } else if url.is_set() {
        url.validate(https_url, errors);
    } else {
        service.at(service_reference::NAME).require_value(errors);
        service.at(service_reference::NAMESPACE).require_value(errors);
        service.at(service_reference::PORT).validate_port(errors);
        service.at(service_reference::PATH).validate_unless_empty(service_path, errors);
    }
}

pub(super) fn validate_review_versions(versions: &FieldRef<'_, List<Text>>, errors: &mut Vec<FieldError>) {
    let mut seen = BTreeSet::new();
    for version in versions.elements() {
        version.validate(name::dns1035_label, errors);
        if !seen.insert(version.text()) {
            errors.push(version.invalid("duplicate version"));
        }
    }
    if seen.is_empty() {
        errors.push(versions.required("must specify one of v1, v1beta1"));
    } else if !seen.contains("v1") && !seen.contains("v1beta1") {
        errors.push(versions.invalid("must include at least one of v1, v1beta1"));
    }
}

fn https_url(url: &str) -> RuleResult {
    let url = url.to_ascii_lowercase();
    let problem = match url.strip_prefix("https://").and_then(|rest| rest.split('/').next()) {
        None => "'https' is the only allowed URL scheme",
        Some("") => "host must be specified",
        Some(host) if host.contains('@') => "user information is not permitted in the URL",
        _ if url.contains('#') => "fragments are not permitted in the URL",
        _ if url.contains('?') => "query parameters are not permitted in the URL",
        _ if !url.bytes().all(|byte| byte.is_ascii_graphic()) => "url must be a valid URL",
        _ => return Ok(()),
    };
    Err(format!("{problem}; desired format: https://host[/path]"))
}

fn service_path(path: &str) -> RuleResult {
    let segments = path.strip_prefix('/').ok_or("must start with a '/'")?.split_terminator('/');
    segments.enumerate().try_for_each(|(index, segment)| match segment {
        "" => Err(format!("segment[{index}] may not be empty")),
        _ => name::dns_subdomain(segment).map_err(|detail| format!("segment[{index}]: {detail}")),
    })
}
