//! The mutating phase: policies, then webhooks, one after the other, in up to two rounds.

use futures::future::BoxFuture;
use xebec_admission::{Mutation, ObjectPatch, Policy, PolicyBinding, PolicyDenial, ReinvocationTracker};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object;

use super::DynamicAdmission;
use super::request_objects::RequestObjects;
use super::webhook_call::{CallPhase, WebhookCall, internal_error};
use crate::FieldValidation;
use crate::verbs::json_patch_operations;

/// Repeats the server's own stages on an object that a round has changed.
type RepeatedStages<'a> = &'a (dyn Fn(&mut Object) -> Result<(), ApiError> + Sync);

/// An object on its way through the mutators.
struct MutationRun<'a> {
    dynamic: &'a DynamicAdmission<'a>,
    objects: RequestObjects<'a>,
    tracker: ReinvocationTracker,
}

/// A policy with one binding and parameter.
struct PolicyInvocation<'a> {
    policy: &'a Policy,
    binding: &'a PolicyBinding,
    params: &'a Value,
    version: usize,
}

impl DynamicAdmission<'_> {
    /// Lets the mutating policies and webhooks change `object`. The future is boxed so that it does
    /// not enlarge every write.
    pub(crate) fn mutate<'a>(
        &'a mut self,
        object: &'a mut Object,
        old: Option<&'a Object>,
        repeat_stages: RepeatedStages<'a>,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        self.adopt_name(object);
        Box::pin(async move {
            let mut run = MutationRun::new(self, RequestObjects::for_mutation(object.clone(), old));
            loop {
                run.run_policies().await?;
                run.call_webhooks().await?;
                if !run.tracker.has_changes() {
                    return Ok(());
                }
                let Some(changed) = run.objects.object() else { return Ok(()) };
                object.clone_from(changed);
                repeat_stages(object)?;
                if run.objects.replace(object.clone()) {
                    run.tracker.record_change();
                }
                if !run.tracker.start_next_round() {
                    return Ok(());
                }
            }
        })
    }

    /// The mutating phase of a delete, which has nothing to change.
    pub(super) async fn call_mutating_webhooks_once(&self, old: &Object) -> Result<(), ApiError> {
        MutationRun::new(self, RequestObjects::new(None, Some(old))).call_webhooks().await
    }
}

impl<'a> MutationRun<'a> {
    fn new(dynamic: &'a DynamicAdmission<'a>, objects: RequestObjects<'a>) -> Self {
        Self { dynamic, objects, tracker: ReinvocationTracker::default() }
    }

    async fn run_policies(&mut self) -> Result<(), ApiError> {
        let dynamic = self.dynamic;
        for (policy, binding) in &dynamic.configuration.mutating.bound_policies {
            let Some(version) = dynamic.match_policy(policy, binding, &self.objects) else { continue };
            let all_params = dynamic.collect_params(policy, binding).await;
            for params in &self.apply_failure_policy(policy, binding, all_params)? {
                self.run_policy(&PolicyInvocation { policy, binding, params, version }).await?;
            }
        }
        Ok(())
    }

    async fn run_policy(&mut self, invocation: &PolicyInvocation<'_>) -> Result<(), ApiError> {
        let PolicyInvocation { policy, binding, params, version } = *invocation;
        let id = format!("{}/{}", binding.name, object::metadata::NAME.untyped().in_json().get(params));
        if !self.tracker.is_due(&id) {
            return Ok(());
        }
        let view = self.objects.view(self.dynamic, version).await.map_err(|error| error.message);
        let matches = view
            .and_then(|view| self.dynamic.with_input(&view, params, |input| policy.conditions_hold(input)));
        if !self.apply_failure_policy(policy, binding, matches)? {
            return Ok(());
        }
        for mutation in &policy.mutations {
            let outcome = self.apply_mutation(invocation, mutation).await;
            if self.apply_failure_policy(policy, binding, outcome)? {
                self.tracker.record_change();
            }
            // Expressions can be expensive. This lets other requests run, and this one time out.
            tokio::task::yield_now().await;
        }
        if policy.is_reinvoked {
            self.tracker.record_run(&id);
        }
        Ok(())
    }

    /// Returns whether the object has changed.
    async fn apply_mutation(
        &mut self,
        invocation: &PolicyInvocation<'_>,
        mutation: &Mutation,
    ) -> Result<bool, String> {
        let PolicyInvocation { policy, params, version, .. } = *invocation;
        let view = self.objects.view(self.dynamic, version).await.map_err(|error| error.message)?;
        let patched =
            match self.dynamic.with_input(&view, params, |input| mutation.evaluate(policy, input))? {
                ObjectPatch::ApplyConfiguration(patch) => {
                    let schema = self.dynamic.merge_schema(&self.objects, version);
                    xebec_apply::merge_configuration(&schema, &view.object, &patch)?
                }
                ObjectPatch::Json(patch) => json_patch_operations::apply_if_tests_pass(&view.object, &patch)
                    .map_err(|error| error.message)?,
            };
        let accepted = self.objects.accept_patched(self.dynamic, version, patched, FieldValidation::Strict);
        accepted.await.map_err(|error| error.message)
    }

    /// A failure refuses the request, or counts as an empty result if the policy ignores failures.
    fn apply_failure_policy<T: Default>(
        &self,
        policy: &Policy,
        binding: &PolicyBinding,
        result: Result<T, String>,
    ) -> Result<T, ApiError> {
        match result {
            Err(error) if !policy.ignores_failures => {
                let message = format!(
                    "policy '{}' with binding '{}' denied request: {error}",
                    policy.name, binding.name
                );
                Err(self.dynamic.denial_error(PolicyDenial { reason: Reason::Invalid, message }))
            }
            result => Ok(result.unwrap_or_default()),
        }
    }

    async fn call_webhooks(&mut self) -> Result<(), ApiError> {
        let dynamic = self.dynamic;
        let phase = CallPhase::Mutating { round: self.tracker.round() };
        for (position, endpoint) in dynamic.configuration.mutating.endpoints().into_iter().enumerate() {
            if self.tracker.is_due(&endpoint.id)
                && let Some((version, view)) =
                    dynamic.match_webhook(&endpoint.webhook, &mut self.objects).await?
            {
                self.call_webhook(&WebhookCall { endpoint, phase, position, view }, version).await?;
            }
        }
        Ok(())
    }

    async fn call_webhook(&mut self, call: &WebhookCall<'_>, version: usize) -> Result<(), ApiError> {
        let webhook = &call.endpoint.webhook;
        let has_changed = match self.dynamic.ask_webhook(call).await? {
            // As in Kubernetes, the failure policy does not cover a patch that does not apply.
            Some(patch) => self.apply_webhook_patch(call, version, &patch).await.map_err(|error| {
                internal_error(&format!(
                    "admission webhook {:?} returned an unusable patch: {error}",
                    webhook.name
                ))
            })?,
            None => false,
        };
        let record =
            json!({"configuration": webhook.configuration, "webhook": webhook.name, "mutated": has_changed});
        self.dynamic.admission.ctx.audit.annotate(&call.audit_key("mutation"), &record.to_string());
        if has_changed {
            self.tracker.record_change();
        }
        if webhook.is_reinvoked {
            self.tracker.record_run(&call.endpoint.id);
        }
        Ok(())
    }

    async fn apply_webhook_patch(
        &mut self,
        call: &WebhookCall<'_>,
        version: usize,
        patch: &Value,
    ) -> Result<bool, ApiError> {
        let mut patched = call.view.object.clone();
        if patched.is_null() {
            return Err(bad_request("a delete has no object to modify"));
        }
        json_patch_operations::apply(&mut patched, patch)?;
        self.objects.accept_patched(self.dynamic, version, patched, FieldValidation::Ignore).await
    }
}
