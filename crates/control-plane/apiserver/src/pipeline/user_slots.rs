//! Stage 3, flow control, has two halves. [`crate::priority_levels`] hands out the seats for processing
//! requests. This module has the limits that apply before or without a seat, each with a share for every tenant.
//!
//! Administrators and nodes wait for no slot: without them the cluster could not recover from the overload.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_shares::{ShareExceeded, SharePermit, SharedLimit, TenantShare};

use crate::{MASTERS_GROUP, NODES_GROUP, RequestContext, Verb};

/// How long a request waits for a slot before it gets `TooManyRequests`.
const SLOT_TIMEOUT: Duration = Duration::from_secs(5);
/// How many large requests a master processes at once.
const LARGE_REQUEST_SLOTS: usize = 16;
/// Each stream takes a tunnel, and an agent's connection carries 4,096 tunnels and watches.
const STREAM_SLOTS: usize = 2048;
/// All tenants call the same servers, and an agent forwards this many connections to one namespace.
const AGGREGATED_SLOTS: usize = 1024;

/// `None` if the request needs no slot.
type SlotResult = Result<Option<SharePermit>, ApiError>;

/// The slots that a request takes apart from its seat.
pub(crate) struct UserSlots {
    bodies: SharedLimit,
    refusals: SharedLimit,
    large_requests: SharedLimit,
    running: SharedLimit,
    streams: SharedLimit,
    aggregated: SharedLimit,
}

impl UserSlots {
    pub(crate) fn new(max_in_flight: usize) -> Self {
        Self {
            bodies: SharedLimit::new("request bodies in transit", max_in_flight, TenantShare::Quarter),
            refusals: SharedLimit::new("forbidden requests", max_in_flight, TenantShare::Quarter),
            large_requests: SharedLimit::new("large requests", LARGE_REQUEST_SLOTS, TenantShare::Quarter),
            running: SharedLimit::new("running requests", max_in_flight, TenantShare::Half),
            streams: SharedLimit::new("pod streams and proxied requests", STREAM_SLOTS, TenantShare::Half),
            aggregated: SharedLimit::new("requests to aggregated APIs", AGGREGATED_SLOTS, TenantShare::Half),
        }
    }

    /// Takes a slot for receiving a request body, so that slow senders do not block others.
    pub(crate) async fn acquire_body_slot(&self, ctx: &RequestContext, verb: Verb) -> SlotResult {
        if verb.is_read() { Ok(None) } else { wait_for_slot(&self.bodies, ctx).await }
    }

    /// Takes a slot if the request `is_large`, so that few large trees are in memory at once.
    pub(crate) async fn acquire_large_slot(&self, ctx: &RequestContext, is_large: bool) -> SlotResult {
        if is_large { wait_for_slot(&self.large_requests, ctx).await } else { Ok(None) }
    }

    /// Takes a slot for deciding a refusal again, so that unauthorized users do not overload the leader.
    pub(crate) async fn acquire_recheck_slot(&self, ctx: &RequestContext) -> SlotResult {
        wait_for_slot(&self.refusals, ctx).await
    }

    /// Takes a slot for asking for a seat and holding it. A priority level is fair only while seats become free, and
    /// requests that wait for a hanging webhook free none.
    pub(crate) async fn acquire_running_slot(&self, ctx: &RequestContext) -> SlotResult {
        if ctx.user.is_ordinary() { wait_for_slot(&self.running, ctx).await } else { Ok(None) }
    }

    /// Takes a slot for a log, a command, a port-forward or a proxied request. These last long, so nobody waits for one.
    pub(crate) fn take_stream_slot(&self, ctx: &RequestContext) -> Result<Arc<SharePermit>, ApiError> {
        self.streams.try_take(ctx.user.tenant(), 1).map(Arc::new).map_err(too_many_requests)
    }

    /// Like [`Self::take_stream_slot`], for a request to an aggregated API.
    pub(crate) fn take_aggregated_slot(&self, ctx: &RequestContext) -> Result<Arc<SharePermit>, ApiError> {
        self.aggregated.try_take(ctx.user.tenant(), 1).map(Arc::new).map_err(too_many_requests)
    }
}

async fn wait_for_slot(limit: &SharedLimit, ctx: &RequestContext) -> SlotResult {
    if ctx.user.is_in(MASTERS_GROUP) || ctx.user.is_in(NODES_GROUP) {
        return Ok(None);
    }
    limit.take_within(ctx.user.tenant(), 1, SLOT_TIMEOUT).await.map(Some).map_err(too_many_requests)
}

/// The answer to a tenant that is beyond its share.
pub(crate) fn too_many_requests(exceeded: ShareExceeded) -> ApiError {
    ApiError::new(
        Reason::TooManyRequests,
        format!("{exceeded}; end some requests to this master, or try again"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::User;

    fn user_context(name: &str) -> RequestContext {
        RequestContext::new(User { name: name.into(), ..User::default() }, "a".into())
    }

    #[tokio::test(start_paused = true)]
    async fn each_user_has_a_share_of_the_body_slots() {
        let flow = UserSlots::new(8);
        let mut held = Vec::new();
        for name in ["a", "a", "b", "c", "d", "f", "g"] {
            held.push(
                flow.acquire_body_slot(&user_context(name), Verb::Create).await.expect("within the share"),
            );
        }
        let refused = flow
            .acquire_body_slot(&user_context("a"), Verb::Create)
            .await
            .expect_err("a quarter is its share");
        assert_eq!(refused.reason, Reason::TooManyRequests);
        held.push(flow.acquire_body_slot(&user_context("e"), Verb::Create).await.expect("the last slot"));
        flow.acquire_body_slot(&user_context("h"), Verb::Create).await.expect_err("all slots are held");
        assert!(flow.acquire_body_slot(&RequestContext::internal("test"), Verb::Create).await.is_ok());
        assert!(
            flow.acquire_body_slot(&user_context("a"), Verb::Get).await.is_ok(),
            "reads need no body slot"
        );
        held.clear();
        assert!(flow.acquire_body_slot(&user_context("a"), Verb::Create).await.is_ok());
        assert_eq!(flow.bodies.held(), 0, "idle users hold nothing");
    }

    #[tokio::test(start_paused = true)]
    async fn the_accounts_of_a_namespace_share_their_slots_for_large_requests() {
        let flow = UserSlots::new(800);
        let mut held = Vec::new();
        let mut admitted = Vec::new();
        for account in ["a:1", "a:2", "a:3", "a:4", "a:5", "b:1"] {
            let ctx = user_context(&format!("system:serviceaccount:{account}"));
            let slot = flow.acquire_large_slot(&ctx, true).await;
            admitted.push(slot.is_ok());
            held.push(slot);
            assert!(flow.acquire_large_slot(&ctx, false).await.is_ok(), "small requests need no slot");
        }
        assert_eq!(admitted, [true, true, true, true, false, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn each_user_has_a_share_of_the_recheck_slots() {
        let flow = UserSlots::new(4);
        let held = flow.acquire_recheck_slot(&user_context("a")).await.expect("within the share");
        let refused =
            flow.acquire_recheck_slot(&user_context("a")).await.expect_err("a quarter is its share");
        assert_eq!(refused.reason, Reason::TooManyRequests);
        assert!(flow.acquire_recheck_slot(&user_context("b")).await.is_ok(), "others have theirs");
        assert!(flow.acquire_recheck_slot(&RequestContext::internal("test")).await.is_ok());
        assert!(
            flow.acquire_body_slot(&user_context("a"), Verb::Create).await.is_ok(),
            "bodies have their own bound"
        );
        drop(held);
        assert!(flow.acquire_recheck_slot(&user_context("a")).await.is_ok());
    }
}
