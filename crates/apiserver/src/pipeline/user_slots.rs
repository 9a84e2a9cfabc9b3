//! Stage 3, flow control, has two halves. [`crate::priority_levels`] hands out the seats for processing
//! requests. This module has the three limits that apply earlier, each with a share per user:
//!
//! - bodies that are being received, so that slow senders do not block others;
//! - refusals that are decided again, so that unauthorized users do not overload the leader;
//! - large requests, so that few of their trees are in memory at once.
//!
//! The cluster's own components are exempt from these: without them the cluster could not
//! recover from the overload.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use xebec_api::error::{ApiError, Reason};

use crate::{MASTERS_GROUP, NODES_GROUP, RequestContext, Verb};

/// How long a request waits for a slot.
const SLOT_TIMEOUT: Duration = Duration::from_secs(5);

/// A user gets at most a quarter of the slots.
const MAX_SHARE_DIVISOR: usize = 4;
/// How many large requests a master processes at once.
const LARGE_REQUEST_SLOTS: usize = 16;

/// The slots that a request takes before it asks for a seat.
pub(crate) struct UserSlots {
    bodies: FairShareLimit,
    refusals: FairShareLimit,
    large_requests: FairShareLimit,
}

impl UserSlots {
    pub(crate) fn new(max_in_flight: usize) -> Self {
        let slots = max_in_flight.clamp(1, Semaphore::MAX_PERMITS);
        let bodies = FairShareLimit::new(slots);
        let refusals = FairShareLimit::new(slots);
        Self { bodies, refusals, large_requests: FairShareLimit::new(LARGE_REQUEST_SLOTS) }
    }

    /// Takes a slot for receiving a request body, or returns `TooManyRequests` after a timeout.
    pub(crate) async fn acquire_body_slot(
        &self,
        ctx: &RequestContext,
        verb: Verb,
    ) -> Result<Option<[OwnedSemaphorePermit; 2]>, ApiError> {
        if is_exempt(ctx) || verb.is_read() {
            return Ok(None);
        }
        self.bodies.take(&ctx.user.name).await
    }

    /// Takes a slot if the request `is_large`, or returns `TooManyRequests` after a timeout.
    pub(crate) async fn acquire_large_slot(
        &self,
        ctx: &RequestContext,
        is_large: bool,
    ) -> Result<Option<[OwnedSemaphorePermit; 2]>, ApiError> {
        if !is_large || is_exempt(ctx) {
            return Ok(None);
        }
        self.large_requests.take(tenant(&ctx.user.name)).await
    }

    /// Takes a slot for deciding a refusal again, or returns `TooManyRequests` after a timeout.
    pub(crate) async fn acquire_recheck_slot(
        &self,
        ctx: &RequestContext,
    ) -> Result<Option<[OwnedSemaphorePermit; 2]>, ApiError> {
        if is_exempt(ctx) {
            return Ok(None);
        }
        self.refusals.take(&ctx.user.name).await
    }
}

/// Slots of which each user gets a limited share.
struct FairShareLimit {
    all: Arc<Semaphore>,
    share: usize,
    /// The shares of users that hold or wait for a slot.
    shares: Mutex<HashMap<String, Arc<Semaphore>>>,
}

impl FairShareLimit {
    fn new(slots: usize) -> Self {
        let all = Arc::new(Semaphore::new(slots));
        let share = slots.div_ceil(MAX_SHARE_DIVISOR);
        Self { all, share, shares: Mutex::default() }
    }

    async fn take(&self, user: &str) -> Result<Option<[OwnedSemaphorePermit; 2]>, ApiError> {
        let own = self.user_share(user);
        let all = self.all.clone();
        // The user's own share comes first: waiting for it does not block others.
        let slots = async { Some([own.acquire_owned().await.ok()?, all.acquire_owned().await.ok()?]) };
        tokio::time::timeout(SLOT_TIMEOUT, slots).await.map_err(|_| {
            let message = "too many concurrent requests on this master: try again, or use another master";
            ApiError::new(Reason::TooManyRequests, message)
        })
    }

    fn user_share(&self, user: &str) -> Arc<Semaphore> {
        let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
        shares.retain(|_, share| Arc::strong_count(share) > 1);
        shares.entry(user.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(self.share))).clone()
    }
}

/// The ServiceAccounts of a namespace have one share, since whoever edits it can create any number.
fn tenant(user: &str) -> &str {
    match user.rsplit_once(':') {
        Some((namespace, _)) if user.starts_with("system:serviceaccount:") => namespace,
        _ => user,
    }
}

fn is_exempt(ctx: &RequestContext) -> bool {
    ctx.user.is_in(MASTERS_GROUP) || ctx.user.is_in(NODES_GROUP)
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
        for name in ["a", "a", "b", "b", "c", "c", "d"] {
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
        flow.acquire_body_slot(&user_context("d"), Verb::Create).await.expect_err("all slots are held");
        assert!(flow.acquire_body_slot(&RequestContext::internal("test"), Verb::Create).await.is_ok());
        assert!(
            flow.acquire_body_slot(&user_context("a"), Verb::Get).await.is_ok(),
            "reads need no body slot"
        );
        held.clear();
        assert!(flow.acquire_body_slot(&user_context("a"), Verb::Create).await.is_ok());
        let known = flow.bodies.shares.lock().expect("lock is not poisoned").len();
        assert_eq!(known, 1, "idle users are removed");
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
