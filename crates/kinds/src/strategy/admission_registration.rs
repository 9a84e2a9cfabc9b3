//! Webhook configurations, admission policies and policy bindings. Their expressions are not checked
//! here: the API server compiles them.

mod match_rules;
mod policies;
mod policy_bindings;
mod webhooks;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::defaults::{ensure_map, items_mut, map_mut, set_default, spec};
use crate::resource::Strategy;

const FAILURE_POLICIES: &[&str] = &["Fail", "Ignore"];
const REINVOCATION_POLICIES: &[&str] = &["IfNeeded", "Never"];

/// The strategy of MutatingWebhookConfigurations.
pub(crate) struct MutatingWebhookConfiguration;

impl Strategy for MutatingWebhookConfiguration {
    fn default_fields(&self, object: &mut Object) {
        for webhook in items_mut(object.as_map_mut(), "webhooks") {
            default_webhook(webhook);
            set_default(webhook, "reinvocationPolicy", "Never");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        webhooks::validate(object)
    }
}

/// The strategy of ValidatingWebhookConfigurations.
pub(crate) struct ValidatingWebhookConfiguration;

impl Strategy for ValidatingWebhookConfiguration {
    fn default_fields(&self, object: &mut Object) {
        items_mut(object.as_map_mut(), "webhooks").for_each(default_webhook);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        webhooks::validate(object)
    }
}

/// The strategy of ValidatingAdmissionPolicies.
pub(crate) struct ValidatingAdmissionPolicy;

impl Strategy for ValidatingAdmissionPolicy {
    fn default_fields(&self, object: &mut Object) {
        default_policy(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policies::validate_validating(object)
    }
}

/// The strategy of ValidatingAdmissionPolicyBindings.
pub(crate) struct ValidatingAdmissionPolicyBinding;

impl Strategy for ValidatingAdmissionPolicyBinding {
    fn default_fields(&self, object: &mut Object) {
        default_binding(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policy_bindings::validate_validating(object)
    }
}

/// The strategy of MutatingAdmissionPolicies.
pub(crate) struct MutatingAdmissionPolicy;

impl Strategy for MutatingAdmissionPolicy {
    fn default_fields(&self, object: &mut Object) {
        default_policy(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policies::validate_mutating(object)
    }
}

/// The strategy of MutatingAdmissionPolicyBindings.
pub(crate) struct MutatingAdmissionPolicyBinding;

impl Strategy for MutatingAdmissionPolicyBinding {
    fn default_fields(&self, object: &mut Object) {
        default_binding(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policy_bindings::validate_mutating(object)
    }
}

fn default_policy(policy: &mut Object) {
    let Some(spec) = spec(policy) else { return };
    set_default(spec, "failurePolicy", "Fail");
    if let Some(constraints) = map_mut(spec, "matchConstraints") {
        default_match_resources(constraints);
    }
}

fn default_binding(binding: &mut Object) {
    if let Some(resources) = spec(binding).and_then(|spec| map_mut(spec, "matchResources")) {
        default_match_resources(resources);
    }
}

fn default_webhook(webhook: &mut Map<String, Value>) {
    set_default(webhook, "failurePolicy", "Fail");
    set_default(webhook, "timeoutSeconds", 10);
    default_matching(webhook);
    items_mut(webhook, "rules").for_each(|rule| set_default(rule, "scope", "*"));
    if let Some(service) = map_mut(webhook, "clientConfig").and_then(|config| map_mut(config, "service")) {
        set_default(service, "port", 443);
    }
}

fn default_match_resources(resources: &mut Map<String, Value>) {
    default_matching(resources);
    for rules in ["resourceRules", "excludeResourceRules"] {
        items_mut(resources, rules).for_each(|rule| set_default(rule, "scope", "*"));
    }
}

/// Missing selectors match everything.
fn default_matching(map: &mut Map<String, Value>) {
    set_default(map, "matchPolicy", "Equivalent");
    for selector in ["namespaceSelector", "objectSelector"] {
        ensure_map(map, selector);
    }
}
