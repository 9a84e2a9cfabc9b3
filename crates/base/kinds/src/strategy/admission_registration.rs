//! Webhook configurations, admission policies and policy bindings.

use xebec_apimachinery::object::Object;
use xebec_model::{
    FailurePolicy, MatchPolicy, MatchResources, ReinvocationPolicy, RuleWithOperations, Webhook,
    admission_policy, admission_policy_binding, admission_policy_binding_spec, match_resources,
    mutating_admission_policy, param_kind, param_ref, rule_with_operations, service_reference,
    validating_admission_policy, webhook, webhook_configuration,
};

use crate::resource::{Column, Strategy};

/// The strategy of both kinds of webhook configurations.
pub(crate) enum WebhookConfiguration {
    Mutating,
    Validating,
}

impl Strategy for WebhookConfiguration {
    fn default_fields(&self, object: &mut Object) {
        for webhook in webhook_configuration::WEBHOOKS.items_mut(object) {
            default_webhook(webhook);
            if matches!(self, Self::Mutating) {
                webhook::REINVOCATION_POLICY.set_default(webhook, ReinvocationPolicy::Never);
            }
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("WEBHOOKS", webhook_configuration::WEBHOOKS.get(object).len().to_string())]
    }
}

/// The strategy of both kinds of admission policies.
pub(crate) enum AdmissionPolicy {
    Mutating,
    Validating,
}

impl Strategy for AdmissionPolicy {
    fn default_fields(&self, object: &mut Object) {
        admission_policy::spec::FAILURE_POLICY.set_default(object, FailurePolicy::Fail);
        if let Some(constraints) = admission_policy::spec::MATCH_CONSTRAINTS.find_mut(object) {
            default_match_resources(constraints);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let (title, count) = match self {
            Self::Mutating => ("MUTATIONS", mutating_admission_policy::spec::MUTATIONS.get(object).len()),
            Self::Validating => {
                ("VALIDATIONS", validating_admission_policy::spec::VALIDATIONS.get(object).len())
            }
        };
        let kind = admission_policy::spec::PARAM_KIND
            .find(object)
            .map(|it| format!("{}/{}", param_kind::API_VERSION.get(it), param_kind::KIND.get(it)));
        vec![
            Column::new(title, count.to_string()),
            Column::new("PARAMKIND", kind.as_deref().unwrap_or("<unset>")),
        ]
    }
}

/// The strategy of the bindings of both kinds of admission policies.
pub(crate) struct AdmissionPolicyBinding;

impl Strategy for AdmissionPolicyBinding {
    fn default_fields(&self, object: &mut Object) {
        let spec = admission_policy_binding::SPEC.ensure(object);
        if let Some(resources) = admission_policy_binding_spec::MATCH_RESOURCES.find_mut(spec) {
            default_match_resources(resources);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let reference = admission_policy_binding::spec::PARAM_REF.get(object);
        let params = match (param_ref::NAME.non_empty(reference), param_ref::SELECTOR.find(reference)) {
            (Some(name), _) => format!("{}/{name}", param_ref::NAMESPACE.non_empty(reference).unwrap_or("*")),
            (None, Some(selector)) => selector.parse().to_string(),
            (None, None) => "<unset>".to_owned(),
        };
        vec![
            Column::new("POLICYNAME", admission_policy_binding::spec::POLICY_NAME.get(object)),
            Column::new("PARAMREF", params),
        ]
    }
}

fn default_webhook(webhook: &mut Webhook) {
    webhook::FAILURE_POLICY.set_default(webhook, FailurePolicy::Fail);
    webhook::TIMEOUT_SECONDS.set_default(webhook, 10);
    webhook::MATCH_POLICY.set_default(webhook, MatchPolicy::Equivalent);
    // Missing selectors match everything.
    webhook::NAMESPACE_SELECTOR.ensure(webhook);
    webhook::OBJECT_SELECTOR.ensure(webhook);
    webhook::RULES.items_mut(webhook).for_each(default_rule);
    if let Some(service) = webhook::client_config::SERVICE.find_mut(webhook) {
        service_reference::PORT.set_default(service, 443);
    }
}

fn default_match_resources(resources: &mut MatchResources) {
    match_resources::MATCH_POLICY.set_default(resources, MatchPolicy::Equivalent);
    match_resources::NAMESPACE_SELECTOR.ensure(resources);
    match_resources::OBJECT_SELECTOR.ensure(resources);
    match_resources::RESOURCE_RULES.items_mut(resources).for_each(default_rule);
    match_resources::EXCLUDE_RESOURCE_RULES.items_mut(resources).for_each(default_rule);
}

fn default_rule(rule: &mut RuleWithOperations) {
    rule_with_operations::SCOPE.set_default(rule, "*");
}
