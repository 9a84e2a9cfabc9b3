//! Calls one webhook and applies its failure policy.

use std::sync::Arc;

use xebec_admission::{RequestView, Webhook};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_json::Value;
use xebec_messages::request_refusal::failed_webhook;

use super::DynamicAdmission;
use super::configuration::WebhookEndpoint;
use super::request_objects::RequestObjects;
use super::response_cache::CallResult;
use crate::pipeline::AdmissionContext;

/// The phase of a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CallPhase {
    Mutating { round: usize },
    Validating,
}

/// A call that the webhook's rules, selectors and conditions ask for.
pub(super) struct WebhookCall<'a> {
    pub(super) endpoint: &'a WebhookEndpoint,
    pub(super) phase: CallPhase,
    /// The position of the webhook among all of its phase.
    pub(super) position: usize,
    pub(super) view: Arc<RequestView>,
}

impl WebhookCall<'_> {
    fn round(&self) -> usize {
        match self.phase {
            CallPhase::Mutating { round } => round,
            CallPhase::Validating => 0,
        }
    }

    /// The key of an audit annotation about this call, as in Kubernetes.
    pub(super) fn audit_key(&self, topic: &str) -> String {
        format!("{topic}.webhook.admission.k8s.io/round_{}_index_{}", self.round(), self.position)
    }
}

impl DynamicAdmission<'_> {
    /// The version and view for a webhook, if it is to be called.
    pub(super) async fn match_webhook(
        &self,
        webhook: &Webhook,
        objects: &mut RequestObjects<'_>,
    ) -> Result<Option<(usize, Arc<RequestView>)>, ApiError> {
        let Some(version) = self.find_version(&webhook.matcher, objects) else { return Ok(None) };
        let view = objects.view(self, version).await?;
        let conditions = self.with_input(&view, &Value::Null, |input| webhook.conditions_hold(input));
        let failed =
            |error| self.forbidden(&format!("matchConditions of webhook {:?}: {error}", webhook.name));
        Ok(conditions.map_err(failed)?.then_some((version, view)))
    }

    /// Asks the webhook, and returns its patch.
    pub(super) async fn ask_webhook(&self, call: &WebhookCall<'_>) -> Result<Option<Value>, ApiError> {
        let ctx = self.admission.ctx;
        let webhook = &call.endpoint.webhook;
        let name = &webhook.name;
        if ctx.dry_run && !webhook.supports_dry_run {
            return Err(bad_request(format!("admission webhook {name:?} does not support dry run")));
        }
        let response = match self.send_unless_cached(call).await? {
            Ok(response) => response,
            Err(error) if webhook.ignores_failures => {
                tracing::warn!(
                    audit_id = ctx.audit_id,
                    webhook = name,
                    error,
                    "ignored a failed webhook call"
                );
                let topic = match call.phase {
                    CallPhase::Mutating { .. } => "failed-open.mutation",
                    CallPhase::Validating => "failed-open.validating",
                };
                ctx.audit.annotate(&call.audit_key(topic), name);
                return Ok(None);
            }
            Err(error) => return Err(internal_error(&failed_webhook(name, &error))),
        };
        response.warnings.iter().for_each(|warning| ctx.warnings.add(warning));
        for (key, value) in &response.audit_annotations {
            ctx.audit.annotate(&format!("{name}/{key}"), value);
        }
        response.denial(name).map_or(Ok(response.patch), Err)
    }

    async fn send_unless_cached(&self, call: &WebhookCall<'_>) -> Result<CallResult, ApiError> {
        let AdmissionContext { registry, ctx, responses, target, .. } = self.admission;
        let key = (call.endpoint.id.clone(), call.round());
        if let Some(result) = responses.get(&key, &call.view) {
            return Ok(result);
        }
        let sending = Box::pin(self.send(call));
        let result = match ctx.fence {
            Some(_) => registry.stalled.count_if_stalled(call.endpoint, &target.namespace, sending).await?,
            None => sending.await,
        };
        if let Err(error) = &result {
            registry.failures.report(call.endpoint, error);
        }
        responses.insert(key, call.view.clone(), result.clone());
        Ok(result)
    }

    async fn send(&self, call: &WebhookCall<'_>) -> CallResult {
        let WebhookEndpoint { webhook, client, .. } = call.endpoint;
        let version = webhook.review_version.ok_or("admissionReviewVersions must include v1 or v1beta1")?;
        let uid = self.admission.settings.ids.uid();
        let review = version.encode_request(&uid, &call.view);
        let body = client.post(&self.admission.registry.outbound, review, webhook.timeout).await;
        let body = body.map_err(|error| format!("failed to call webhook: {error}"))?;
        let response = version.decode_response(&uid, call.phase != CallPhase::Validating, &body);
        response.map_err(|error| format!("received invalid webhook response: {error}"))
    }
}

/// The error for a faulty webhook, with the prefix of Kubernetes, which installers wait on.
pub(super) fn internal_error(detail: &str) -> ApiError {
    ApiError::new(Reason::InternalError, format!("Internal error occurred: {detail}"))
}
