//! Checks that the user of an open watch is still authorised.
//!
//! The permission ends when a role binding is deleted, or the ServiceAccount or pod of a token.

use std::time::Duration;

use tokio::time::Instant;

use crate::authentication::is_account_gone;
use crate::{AccessRequest, Authorizer, RequestContext, Store, Target, User, Verb};

/// The interval between permission checks of a long-running request.
pub(crate) const CHECK_RIGHT_EVERY: Duration = Duration::from_secs(10);

/// The permission of one watch.
pub(super) struct WatchRight {
    authorizer: Authorizer,
    user: User,
    target: Target,
    field_selector: String,
    next_check: Instant,
}

impl WatchRight {
    /// The permission of a watch that was just authorised.
    pub(super) fn new(
        authorizer: &Authorizer,
        ctx: &RequestContext,
        target: &Target,
        field_selector: &str,
    ) -> Self {
        Self {
            authorizer: authorizer.clone(),
            user: ctx.user.clone(),
            target: target.clone(),
            field_selector: field_selector.to_owned(),
            next_check: Instant::now() + CHECK_RIGHT_EVERY,
        }
    }

    /// Whether the user has lost the permission, by this master's own state. Checks only at intervals.
    pub(super) fn is_lost(&mut self, store: &dyn Store, now: Instant) -> bool {
        if now < self.next_check {
            return false;
        }
        self.next_check = now + CHECK_RIGHT_EVERY;
        let (verb, target) = (Verb::Watch.as_str(), &self.target);
        let (resource, namespace) = (target.resource(), target.rights_namespace(verb));
        let attributes = AccessRequest {
            field_selector: &self.field_selector,
            ..AccessRequest::new(verb, target.row.group, &resource, namespace, &target.name)
        };
        let state = store.state();
        is_account_gone(&self.user, &state) || !self.authorizer.allows(&state, &self.user, &attributes)
    }
}
