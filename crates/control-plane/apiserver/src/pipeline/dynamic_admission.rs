//! Admission by the webhooks and policies that users configure.
//!
//! ```text
//!  built-in mutation ─► mutating policies ─► mutating webhooks ─┬─► validation ─► validating policies
//!          ▲                                                    │                 ─► validating webhooks
//!          └────────────── if the object has changed ───────────┘
//! ```
//!
//! Invariant: no webhook or policy can lock the cluster. They see neither their own kinds nor the writes
//! that a master needs to start.

mod attributes;
mod configuration;
mod failure_reports;
mod mutating_phase;
mod params;
mod request_objects;
mod response_cache;
mod stalled_calls;
mod unstored_requests;
mod validating_phase;
mod webhook_call;

use std::sync::Arc;

use xebec_admission::{
    AccessCheck, AccessDecision, AdmissionRequest, ExpressionInput, Operation, RequestMatcher, RequestView,
    SelectedObjects,
};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;

pub use failure_reports::WebhookFailure;
pub(crate) use response_cache::ResponseCache;

use self::configuration::AdmissionConfiguration;
use self::failure_reports::FailureQueue;
use self::request_objects::RequestObjects;
use self::stalled_calls::StallCounter;
use super::{AdmissionContext, forbidden};
use crate::authentication;
use crate::compilation_cache::CompilationCache;
use crate::long_work;
use crate::outbound::Outbound;
use crate::pipeline::received_body::is_long_for_cel;
use crate::store::lookup;
use crate::{AccessRequest, DeleteOptions};

/// The API group of webhook configurations, policies and bindings.
pub(super) const CONFIGURATION_GROUP: &str = "admissionregistration.k8s.io";

/// What all requests of a server share.
pub(crate) struct AdmissionRegistry {
    outbound: Arc<Outbound>,
    configuration: CompilationCache<AdmissionConfiguration>,
    stalled: StallCounter,
    failures: FailureQueue,
}

impl AdmissionRegistry {
    pub(crate) fn new(outbound: Arc<Outbound>) -> Self {
        Self {
            outbound,
            configuration: Default::default(),
            stalled: Default::default(),
            failures: Default::default(),
        }
    }
}

/// The webhooks and policies for one attempt of a request.
pub(crate) struct DynamicAdmission<'a> {
    admission: AdmissionContext<'a>,
    configuration: Arc<AdmissionConfiguration>,
    request: AdmissionRequest,
    /// The rows of `request.versions`.
    rows: Vec<Arc<Resource>>,
    namespace: Option<Object>,
    /// `namespace` as expressions see it.
    namespace_value: Value,
}

impl<'a> DynamicAdmission<'a> {
    /// `None` if no rule names the request's resource.
    pub(crate) fn new(admission: &AdmissionContext<'a>, operation: Operation) -> Option<Box<Self>> {
        let AdmissionContext { registry, ctx, requested, state, .. } = *admission;
        if ctx.is_internal || requested.row.group() == CONFIGURATION_GROUP {
            return None;
        }
        let configuration = registry.configuration(state);
        if !configuration.names_resource(requested.row.plural(), &requested.subresource) {
            return None;
        }
        let rows = attributes::equivalent_rows(admission);
        let request = attributes::describe_request(admission, operation, &rows);
        let namespace = lookup::find(state, "namespaces", "", &request.namespace);
        let namespace_value = match &namespace {
            Some(namespace) if request.namespaced => namespace.clone().into_value(),
            _ => Value::Null,
        };
        Some(Box::new(Self {
            admission: *admission,
            configuration,
            request,
            rows,
            namespace,
            namespace_value,
        }))
    }

    /// Asks whether `old` may be deleted. Mutating webhooks can refuse that too.
    pub(crate) async fn admit_delete(
        &mut self,
        old: &Object,
        options: &DeleteOptions,
    ) -> Result<(), ApiError> {
        attributes::add_delete_options(&mut self.request.options, options);
        Box::pin(self.call_mutating_webhooks_once(old)).await?;
        self.validate(None, Some(old)).await
    }

    /// The version in which a matcher wants the request, if it matches.
    fn find_version(&self, matcher: &RequestMatcher, objects: &RequestObjects<'_>) -> Option<usize> {
        let object = objects.object();
        let old_object = objects.old_object();
        // A Namespace is selected by the labels that it is about to get.
        let is_namespace = attributes::is_namespace(&self.rows[0]) && self.request.subresource.is_empty();
        let own = if is_namespace { object } else { None };
        let namespace = own.or(self.namespace.as_ref());
        matcher.find_version(&self.request, SelectedObjects { namespace, object, old_object })
    }

    /// Calls `evaluate` with the input for expressions.
    fn with_input<T>(
        &self,
        view: &RequestView,
        params: &Value,
        evaluate: impl FnOnce(ExpressionInput<'_>) -> T,
    ) -> T {
        let authorize = |check: &AccessCheck| self.authorize(check);
        let input = ExpressionInput { view, namespace: &self.namespace_value, params, authorize: &authorize };
        long_work::run(is_long_for_cel([&view.object]), || evaluate(input))
    }

    fn authorize(&self, check: &AccessCheck) -> AccessDecision {
        let AdmissionContext { authorizer, ctx, state, .. } = self.admission;
        let account = check.service_account.as_ref();
        let account =
            account.map(|(namespace, name)| authentication::user(namespace, name, "", Default::default()));
        let slash = if check.subresource.is_empty() { "" } else { "/" };
        let resource = format!("{}{slash}{}", check.resource, check.subresource);
        let access = AccessRequest {
            path: check.path.as_deref().unwrap_or_default(),
            field_selector: &check.field_selector,
            ..AccessRequest::new(&check.verb, &check.group, &resource, &check.namespace, &check.name)
        };
        let allowed = authorizer.allows(state, account.as_ref().unwrap_or(&ctx.user), &access);
        AccessDecision { allowed, reason: String::new() }
    }

    /// A new object gets its name from `generateName` or from a mutation.
    fn adopt_name(&mut self, object: &Object) {
        if self.creates_object() {
            object.name().clone_into(&mut self.request.name);
        }
    }

    fn creates_object(&self) -> bool {
        self.request.operation == Operation::Create && self.request.subresource.is_empty()
    }

    fn forbidden(&self, detail: &str) -> ApiError {
        forbidden(&self.rows[0], &self.request.name, detail)
    }
}
