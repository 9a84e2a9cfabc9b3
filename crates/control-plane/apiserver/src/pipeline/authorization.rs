//! Stage 2: authorizes the request.
//!
//! The applied state may be stale, so a refusal is decided again behind a barrier. A barrier costs
//! a request to the leader and runs before flow control. These second decisions therefore have
//! their own limit, with a share for each user; requests over the limit get 429 instead of 403.

use xebec_apimachinery::error::ApiError;

use super::{UserSlots, forbidden_with_details};
use crate::{AccessRequest, Authorizer, RequestContext, Store, Target, Verb};

/// The selectors of a list or watch. A node agent may read only its own pods.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Selectors<'a> {
    pub(crate) field: &'a str,
    pub(crate) label: &'a str,
    /// The only fields that the answer has; none for whole objects.
    pub(crate) read_fields: &'a [String],
}

/// The attributes of a request for a target, whose [`Target::resource`] is `resource`.
pub(crate) fn attributes<'a>(
    verb: &'a str,
    target: &'a Target,
    resource: &'a str,
    selectors: Selectors<'a>,
) -> AccessRequest<'a> {
    let request =
        AccessRequest::new(verb, target.row.group(), resource, target.rbac_namespace(verb), &target.name);
    AccessRequest {
        field_selector: selectors.field,
        label_selector: selectors.label,
        fields: selectors.read_fields,
        ..request
    }
}

/// Decides what a user may do, by the roles in the store.
#[derive(Clone, Copy)]
pub(crate) struct AccessControl<'a> {
    pub(crate) store: &'a dyn Store,
    pub(crate) authorizer: &'a Authorizer,
    pub(crate) user_slots: &'a UserSlots,
}

impl AccessControl<'_> {
    /// Authorizes a further verb that a request turns out to need.
    pub(crate) async fn authorize_request(
        &self,
        ctx: &RequestContext,
        verb: Verb,
        target: &Target,
        selectors: Selectors<'_>,
    ) -> Result<(), ApiError> {
        self.check_access(ctx, &attributes(verb.as_str(), target, &target.resource(), selectors)).await
    }

    /// Authorizes a request. A refusal is decided again behind a barrier.
    ///
    /// # Errors
    /// `Forbidden`, logged, with the message of Kubernetes; `TooManyRequests` if too many refusals of
    /// this user are being decided again.
    pub(crate) async fn check_access(
        &self,
        ctx: &RequestContext,
        attributes: &AccessRequest<'_>,
    ) -> Result<(), ApiError> {
        let is_allowed = || self.authorizer.allows(&self.store.state(), &ctx.user, attributes);
        if !is_allowed() {
            let _slot = self.user_slots.acquire_recheck_slot(ctx).await?;
            self.store.barrier().await?;
            if !is_allowed() {
                return Err(refused(ctx, attributes));
            }
        }
        ctx.audit.record_authorization(true);
        Ok(())
    }
}

/// The error for a refused request. Logs it.
pub(crate) fn refused(ctx: &RequestContext, attributes: &AccessRequest<'_>) -> ApiError {
    ctx.audit.record_authorization(false);
    let message = attributes.refusal(&ctx.user);
    tracing::warn!(audit_id = ctx.audit_id, user = ctx.user.name, message, "refused: not authorized");
    forbidden_with_details(message, attributes.group, attributes.resource, attributes.name)
}
