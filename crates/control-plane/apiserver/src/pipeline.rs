//! The stages of a request, one per file, and the admission plugins in `plugins/`.
//!
//! The REST and gRPC APIs authenticate first, because that needs the connection, and create the
//! [`RequestContext`] that every other stage takes.

pub(crate) mod audit;
mod authentication;
mod authorization;
pub(crate) mod decode;
pub(crate) mod defaulting;
mod dynamic_admission;
mod mutating_admission;
mod namespace_reads;
mod plugins;
mod proposal_outcome;
mod propose;
pub(crate) mod quota;
pub(crate) mod received_body;
mod user_slots;
mod validation;
mod warnings;
mod write_request;

use std::future::ready;
use std::panic::AssertUnwindSafe;
use std::pin::pin;

pub use authentication::Authentication;
pub(crate) use authorization::{AccessControl, Selectors, attributes, refused};
pub use dynamic_admission::WebhookFailure;
pub(crate) use dynamic_admission::{AdmissionRegistry, DynamicAdmission};
use futures::FutureExt as _;
pub(crate) use plugins::device_access::ADMIN_ACCESS_LABEL;
pub(crate) use plugins::token_volume;
pub(crate) use propose::{Proposer, WriteDecision};
pub(crate) use received_body::ReceivedBody;
use tracing::Instrument as _;
pub(crate) use user_slots::{UserSlots, too_many_requests};
pub use write_request::AdmissionControl;
pub(crate) use write_request::{AdmissionContext, WriteRequest};
use xebec_admission::Operation;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_messages::pod_rejection::IS_FORBIDDEN;
use xebec_validation::warnings::deprecated_version;

use self::plugins::{
    device_access, earlier_claim, external_ips, ingress_class, limits, node_restriction, param_access,
    pod_certificates, pod_security, pod_totals, policy_expressions, pull_secrets, requestor, resize,
    runtime_class, signer_access, signing_request, storage_class,
};
use crate::authorizer::{RBAC_GROUP, namespace_wall};
use crate::object_rules::metadata;
use crate::{ApiServer, OptionalPlugin, RequestContext, Target, Verb, long_work};

const TIMED_OUT: &str = "the request did not complete within its deadline";
const PANICKED: &str = "the request met a bug in the master, whose log has the details";

/// Runs the stages between decode and propose on an object with complete metadata.
pub(crate) async fn admit(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let without_effect = warnings::sort_out_fields(admission, new, old);
    let blanks = validation::find_blanks(admission, new);
    node_restriction::run(admission, new, old)?;
    mutate(admission, new, old)?;
    let operation = if old.is_some() { Operation::Update } else { Operation::Create };
    // For a subresource, the caller has shown the request's own body, such as a Scale.
    let mut dynamic = if admission.target.subresource.is_empty() {
        DynamicAdmission::new(admission, operation)
    } else {
        None
    };
    if let Some(dynamic) = &mut dynamic {
        dynamic.mutate(new, old, &|new| mutate(admission, new, old)).await?;
    }
    pod_totals::set(admission, new, old);
    let has_long_rules =
        admission.target.row.custom.is_some() && received_body::is_long_for_cel(new.as_map().values());
    long_work::run(has_long_rules, || validation::run(admission, new, old, blanks))?;
    pod_security::check(admission, new, old)?;
    external_ips::check(admission, new, old)?;
    namespace_wall::check_write(admission, new, old)?;
    device_access::check(admission, new, old)?;
    limits::check(admission, new, old)?;
    resize::admit(admission, new, old)?;
    storage_class::check_expansion(admission, new, old)?;
    earlier_claim::check(admission, new, old).await?;
    pod_certificates::check(admission, new)?;
    param_access::check(admission, new, old)?;
    policy_expressions::check(admission, new, old)?;
    if let Some(dynamic) = &mut dynamic {
        let mut result = new.clone();
        if let Some(old) = old {
            metadata::bump_generation(admission, &mut result, old);
        }
        dynamic.validate(Some(result), old).await?;
    }
    ingress_class::warn_about_annotations(admission, new)?;
    warnings::add(admission, without_effect, new, old);
    Ok(())
}

/// The server's own changes to an object. They run again after a webhook or policy has changed it, so
/// each must be idempotent.
fn mutate(admission: &AdmissionContext<'_>, new: &mut Object, old: Option<&Object>) -> Result<(), ApiError> {
    mutating_admission::run(admission, new, old)?;
    runtime_class::apply(admission, new, old)?;
    if admission.settings.runs(OptionalPlugin::ServiceAccount) {
        pull_secrets::copy(admission, new, old)?;
    }
    requestor::record(admission, new, old);
    ingress_class::set_default(admission, new, old)?;
    storage_class::set_default(admission, new, old)?;
    defaulting::run(admission, new);
    limits::give_defaults(admission, new, old)
}

/// Like [`admit`], for a subresource that only reports progress.
pub(crate) async fn admit_subresource(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
) -> Result<(), ApiError> {
    warnings::sort_out_fields(admission, new, Some(old))
        .into_iter()
        .for_each(|text| admission.ctx.warnings.add(text));
    node_restriction::run(admission, new, Some(old))?;
    signer_access::check(admission, new, Some(old))?;
    device_access::check(admission, new, Some(old))?;
    signing_request::admit_status(admission, new, old)?;
    namespace_wall::check_write(admission, new, Some(old))?;
    validation::check_subresource(admission, new, old)
}

/// The error for a write that admission refuses, as in Kubernetes.
pub(crate) fn forbidden(row: &Resource, name: &str, detail: &str) -> ApiError {
    let message = format!("{} {name:?}{IS_FORBIDDEN}{detail}", row.qualified_name());
    forbidden_with_details(message, row.group(), row.plural(), name)
}

fn forbidden_with_details(message: String, group: &str, resource: &str, name: &str) -> ApiError {
    let mut error = ApiError::new(Reason::Forbidden, message);
    for (key, value) in [("name", name), ("group", group), ("kind", resource)] {
        if !value.is_empty() {
            error.details.insert(key, value.into());
        }
    }
    error
}

impl ApiServer {
    /// Authorizes a request, takes a flow control slot, runs the verb within the timeout, and logs the
    /// result.
    pub(crate) async fn run<T>(
        &self,
        ctx: &RequestContext,
        verb: Verb,
        target: &Target,
        selectors: Selectors<'_>,
        handler: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        self.run_with_body(ctx, verb, target, selectors, ready(Ok(ReceivedBody::small(()))), |()| handler)
            .await
    }

    /// Like [`ApiServer::run`], for a verb with a body. The body is received and decoded after
    /// authorization, and the request takes a processing slot only afterwards. A panic ends only this request.
    pub(crate) async fn run_with_body<'b, B, T, W>(
        &self,
        ctx: &RequestContext,
        verb: Verb,
        target: &Target,
        selectors: Selectors<'_>,
        body: impl Future<Output = Result<ReceivedBody<'b, B>, ApiError>>,
        handler: impl FnOnce(B) -> W,
    ) -> Result<T, ApiError>
    where
        W: Future<Output = Result<T, ApiError>>,
    {
        let resource = target.resource();
        let span = tracing::info_span!(
            "request",
            verb = verb.as_str(),
            resource = resource.as_str(),
            namespace = target.namespace.as_str(),
            name = target.name.as_str()
        );
        let request = async {
            if resource_table::is_review(&target.row) && verb != Verb::Create {
                return Err(never_stored_error(target, verb));
            }
            let attributes = attributes(verb.as_str(), target, &resource, selectors);
            ctx.audit.record_target(&attributes, target.row.version());
            self.access_control().check_access(ctx, &attributes).await?;
            if let Some(detail) = deprecated_version(&target.row)
                && ctx.is_from_client()
            {
                ctx.warnings.add(detail);
            }
            if !verb.is_read() {
                validation::check_manager(ctx)?;
            }
            let body_slot = self.user_slots().acquire_body_slot(ctx, verb).await?;
            let ReceivedBody { is_large, decode, turns_out_large } = body.await?;
            let mut is_large = is_large || self.is_large_by_target(verb, target);
            let mut _large_slot = self.user_slots().acquire_large_slot(ctx, is_large).await?;
            let body = long_work::run(is_large, decode)?;
            if !is_large && turns_out_large(&body) {
                is_large = true;
                _large_slot = self.user_slots().acquire_large_slot(ctx, is_large).await?;
            }
            let _running_slot = self.user_slots().acquire_running_slot(ctx).await?;
            drop(body_slot);
            let _seat = self.priority_levels().acquire_seat(ctx, &attributes).await?;
            long_work::drive(is_large, pin!(handler(body))).await
        };
        let timer = self.prometheus_metrics().requests.start(verb);
        // What requests share is immutable, or behind locks that are never left half changed.
        let request = AssertUnwindSafe(request.instrument(span)).catch_unwind();
        let outcome = match tokio::time::timeout(ctx.timeout, request).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => Err(unfinished_error(verb, Reason::InternalError, PANICKED)),
            Err(_) => Err(unfinished_error(verb, Reason::Timeout, TIMED_OUT)),
        };
        timer.finish(target, outcome.as_ref().err());
        audit::record(ctx, verb, target, outcome.as_ref().err());
        outcome
    }

    /// Whether a request is large whatever its body.
    fn is_large_by_target(&self, verb: Verb, target: &Target) -> bool {
        match verb {
            // They read in batches, and let other tasks run in between.
            Verb::List | Verb::Watch => false,
            Verb::DeleteCollection => true,
            // They are compared with all that the writer may do.
            Verb::Create | Verb::Update | Verb::Patch if target.row.group() == RBAC_GROUP => true,
            Verb::Create | Verb::Update | Verb::Patch
                if namespace_reads::are_large(&self.state(), target) =>
            {
                true
            }
            _ if target.name.is_empty() => false,
            _ => {
                let state = self.state();
                state
                    .get(&target.stored().key())
                    .is_some_and(|entry| entry.value.len() > received_body::LARGE_BYTES)
            }
        }
    }
}

/// The error for reading or changing a kind that is never stored.
fn never_stored_error(target: &Target, verb: Verb) -> ApiError {
    let message = format!("{} is not supported on {}: create one", verb.as_str(), target.qualified());
    ApiError::new(Reason::MethodNotAllowed, message)
}

fn unfinished_error(verb: Verb, reason: Reason, cause: &str) -> ApiError {
    let hint =
        if verb.is_read() { "" } else { "; the write may have happened: read again before you repeat it" };
    ApiError::new(reason, format!("{cause}{hint}"))
}
