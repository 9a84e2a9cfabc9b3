//! Checks that the user of an open watch is still authorized.
//!
//! The permission ends when a role binding is deleted, or the ServiceAccount or pod of a token.

use std::time::Duration;

use tokio::time::Instant;

use crate::authentication::is_token_revoked;
use crate::{AccessRequest, Authorizer, RequestContext, Store, Target, User, Verb, WatchOptions};

/// The interval between permission checks of a long-running request.
pub(crate) const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The permission of one watch.
pub(super) struct WatchPermission {
    authorizer: Authorizer,
    user: User,
    target: Target,
    field_selector: String,
    label_selector: String,
    next_check: Instant,
}

impl WatchPermission {
    /// The permission of a watch that was just authorized.
    pub(super) fn new(
        authorizer: &Authorizer,
        ctx: &RequestContext,
        target: &Target,
        options: &WatchOptions,
    ) -> Self {
        Self {
            authorizer: authorizer.clone(),
            user: ctx.user.clone(),
            target: target.clone(),
            field_selector: options.field_selector.clone(),
            label_selector: options.label_selector.clone(),
            next_check: Instant::now() + PERMISSION_CHECK_INTERVAL,
        }
    }

    /// Whether the user has lost the permission, by this master's own state. Checks only at intervals.
    pub(super) fn is_lost(&mut self, store: &dyn Store, now: Instant) -> bool {
        if now < self.next_check {
            return false;
        }
        self.next_check = now + PERMISSION_CHECK_INTERVAL;
        let (verb, target) = (Verb::Watch.as_str(), &self.target);
        let (resource, namespace) = (target.resource(), target.rbac_namespace(verb));
        let attributes = AccessRequest {
            field_selector: &self.field_selector,
            label_selector: &self.label_selector,
            ..AccessRequest::new(verb, target.row.group(), &resource, namespace, &target.name)
        };
        let state = store.state();
        is_token_revoked(&self.user, &state) || !self.authorizer.allows(&state, &self.user, &attributes)
    }
}
