//! The validating phase: policies first, since they are cheap, then all webhooks concurrently.

use futures::future::{BoxFuture, join_all};
use xebec_admission::{PolicyDenial, PolicyVerdict};
use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;

use super::DynamicAdmission;
use super::request_objects::RequestObjects;
use super::webhook_call::{CallPhase, WebhookCall};

/// The number of webhooks that one request calls at a time.
const MAX_CONCURRENT_CALLS: usize = 32;

impl DynamicAdmission<'_> {
    /// Asks the validating policies and webhooks. The future is boxed so that it does not enlarge
    /// every write.
    pub(crate) fn validate<'a>(
        &'a mut self,
        object: Option<Object>,
        old: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        if let Some(object) = &object {
            self.adopt_name(object);
        }
        Box::pin(async move {
            let mut objects = RequestObjects::new(object, old);
            self.run_validating_policies(&mut objects).await?;
            self.call_validating_webhooks(&mut objects).await
        })
    }

    async fn run_validating_policies(&self, objects: &mut RequestObjects<'_>) -> Result<(), ApiError> {
        let mut verdict = PolicyVerdict::default();
        for (policy, binding) in &self.configuration.validating.bound_policies {
            let Some(version) = self.match_policy(policy, binding, objects) else { continue };
            let view = objects.view(self, version).await;
            let view = view.map_err(|error| format!("failed to convert object version: {error}"));
            match (view, self.collect_params(policy, binding).await) {
                (Ok(view), Ok(all_params)) => {
                    for params in &all_params {
                        self.with_input(&view, params, |input| verdict.evaluate(policy, binding, input));
                        // Expressions can be expensive. This lets other requests run, and this one time out.
                        tokio::task::yield_now().await;
                    }
                }
                (Err(error), _) | (_, Err(error)) => verdict.record_failure(policy, binding, &error),
            }
        }
        let ctx = self.admission.ctx;
        verdict.warnings.iter().for_each(|warning| ctx.warnings.add(warning));
        verdict.audit_annotations().for_each(|(key, value)| ctx.audit.annotate(key, &value));
        verdict.denial.map_or(Ok(()), |denial| Err(self.denial_error(denial)))
    }

    /// kubectl prints only the causes of an `Invalid` error, so the message is a cause too.
    pub(super) fn denial_error(&self, PolicyDenial { reason, message }: PolicyDenial) -> ApiError {
        ApiError { reason, causes: vec![FieldError::new("", "", &message)], ..self.forbidden(&message) }
    }

    async fn call_validating_webhooks(&self, objects: &mut RequestObjects<'_>) -> Result<(), ApiError> {
        let mut calls = Vec::new();
        for (position, endpoint) in self.configuration.validating.endpoints().into_iter().enumerate() {
            if let Some((_, view)) = self.match_webhook(&endpoint.webhook, objects).await? {
                calls.push(WebhookCall { endpoint, phase: CallPhase::Validating, position, view });
            }
        }
        for batch in calls.chunks(MAX_CONCURRENT_CALLS) {
            let responses: Vec<_> = batch.iter().map(|call| self.ask_webhook(call)).collect();
            for response in join_all(responses).await {
                response?;
            }
        }
        Ok(())
    }
}
