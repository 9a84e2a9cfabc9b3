//! The compiled webhooks and policies of a state, in the order of their names.
//!
//! Only changed objects are compiled again, so the other webhooks keep their connections.

use std::collections::BTreeMap;
use std::sync::Arc;

use smol_str::SmolStr;
use xebec_admission::{Policy, PolicyBinding, Webhook};
use xebec_apimachinery::object::Object;
use xebec_model::WebhookClientConfig;
use xebec_shares::SharedLimit;
use xebec_state::State;

use super::AdmissionRegistry;
use super::failure_reports::FailureSubject;
use super::stalled_calls::stall_limit;
use crate::outbound::WebhookClient;
use crate::pipeline::AdmissionControl;
use crate::store::codec;

const MUTATING: [&str; 3] = [
    "admissionregistration.k8s.io/mutatingwebhookconfigurations",
    "admissionregistration.k8s.io/mutatingadmissionpolicies",
    "admissionregistration.k8s.io/mutatingadmissionpolicybindings",
];
const VALIDATING: [&str; 3] = [
    "admissionregistration.k8s.io/validatingwebhookconfigurations",
    "admissionregistration.k8s.io/validatingadmissionpolicies",
    "admissionregistration.k8s.io/validatingadmissionpolicybindings",
];

/// Compiled objects by name, with the revision that each was compiled from.
type CompiledObjects<T> = BTreeMap<SmolStr, CompiledObject<T>>;

struct CompiledObject<T> {
    revision: u64,
    compiled: Arc<T>,
}

pub(super) struct AdmissionConfiguration {
    pub(super) mutating: AdmissionPhase,
    pub(super) validating: AdmissionPhase,
}

/// The mutating or the validating webhooks and policies.
pub(super) struct AdmissionPhase {
    configurations: CompiledObjects<Vec<WebhookEndpoint>>,
    policies: CompiledObjects<Policy>,
    bindings: CompiledObjects<PolicyBinding>,
    /// The bindings whose policy exists, ordered by policy.
    pub(super) bound_policies: Vec<(Arc<Policy>, Arc<PolicyBinding>)>,
}

/// A webhook with its connections.
pub(super) struct WebhookEndpoint {
    /// Identifies the webhook in this revision of its configuration.
    pub(super) id: String,
    pub(super) webhook: Webhook,
    pub(super) client: WebhookClient,
    pub(super) stalled: SharedLimit,
    pub(super) failures: FailureSubject,
}

impl AdmissionRegistry {
    pub(super) fn configuration(&self, state: &State) -> Arc<AdmissionConfiguration> {
        self.configuration.get(state, [MUTATING, VALIDATING].as_flattened(), |previous| {
            AdmissionConfiguration {
                mutating: AdmissionPhase::compile(state, MUTATING, previous.map(|all| &all.mutating)),
                validating: AdmissionPhase::compile(state, VALIDATING, previous.map(|all| &all.validating)),
            }
        })
    }
}

impl AdmissionControl<'_> {
    /// Whether a write to this resource may have to wait for a webhook.
    #[must_use]
    pub fn has_webhooks(&self, plural: &str, subresource: &str) -> bool {
        self.registry.configuration(&self.store.state()).has_webhooks(plural, subresource)
    }
}

impl AdmissionConfiguration {
    /// Whether a rule of a webhook or of a bound policy names this resource.
    pub(super) fn names_resource(&self, plural: &str, subresource: &str) -> bool {
        let mut policies = self.mutating.bound_policies.iter().chain(&self.validating.bound_policies);
        policies.any(|(policy, _)| policy.matcher.names_resource(plural, subresource))
            || self.has_webhooks(plural, subresource)
    }

    fn has_webhooks(&self, plural: &str, subresource: &str) -> bool {
        let configurations =
            self.mutating.configurations.values().chain(self.validating.configurations.values());
        let mut endpoints = configurations.flat_map(|configuration| configuration.compiled.iter());
        endpoints.any(|endpoint| endpoint.webhook.matcher.names_resource(plural, subresource))
    }
}

impl AdmissionPhase {
    fn compile(state: &State, [webhooks, policies, bindings]: [&str; 3], previous: Option<&Self>) -> Self {
        let configurations =
            recompile(state, webhooks, previous.map(|phase| &phase.configurations), compile_endpoints);
        let policies = recompile(state, policies, previous.map(|phase| &phase.policies), Policy::compile);
        let bindings =
            recompile(state, bindings, previous.map(|phase| &phase.bindings), PolicyBinding::compile);
        let mut bound_policies: Vec<_> = bindings
            .values()
            .filter_map(|CompiledObject { compiled: binding, .. }| {
                Some((policies.get(binding.policy.as_str())?.compiled.clone(), binding.clone()))
            })
            .collect();
        bound_policies.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
        Self { configurations, policies, bindings, bound_policies }
    }

    pub(super) fn endpoints(&self) -> Vec<&WebhookEndpoint> {
        self.configurations.values().flat_map(|configuration| configuration.compiled.iter()).collect()
    }
}

fn recompile<T>(
    state: &State,
    resource: &str,
    previous: Option<&CompiledObjects<T>>,
    compile: fn(&Object) -> T,
) -> CompiledObjects<T> {
    let objects = state.list(resource, None).filter_map(|(_, name, entry)| {
        let compiled = match previous.and_then(|previous| previous.get(name)) {
            Some(known) if known.revision == entry.revision => known.compiled.clone(),
            _ => Arc::new(compile(&codec::decode(entry).ok()?)),
        };
        Some((name.clone(), CompiledObject { revision: entry.revision, compiled }))
    });
    objects.collect()
}

fn compile_endpoints(configuration: &Object) -> Vec<WebhookEndpoint> {
    let endpoints = Webhook::compile_all(configuration).into_iter().map(|webhook| WebhookEndpoint {
        id: format!("{}@{}[{}]", configuration.name(), configuration.resource_version(), webhook.index),
        client: WebhookClient::from_client_config(WebhookClientConfig::from_json(&webhook.client_config)),
        stalled: stall_limit(),
        failures: FailureSubject::new(configuration),
        webhook,
    });
    endpoints.collect()
}
