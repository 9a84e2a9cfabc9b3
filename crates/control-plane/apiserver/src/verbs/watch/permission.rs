//! Checks that the user of an open watch is still authorized.
//!
//! The permission ends when a role binding is deleted, or the credentials are revoked.

use std::time::Duration;

use tokio::time::Instant;

use crate::authentication::revocation::{REVOCATION_CHECK_INTERVAL, StreamCredentials};
use crate::pipeline::{AccessControl, Selectors, attributes};
use crate::{Authentication, RequestContext, Target, Verb, WatchOptions};

/// The interval between permission checks of a long-running request.
pub(crate) const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The permission of one watch.
pub(super) struct WatchPermission {
    credentials: StreamCredentials,
    target: Target,
    field_selector: String,
    label_selector: String,
    fields: Vec<String>,
    next_revocation_check: Instant,
    next_check: Instant,
}

impl WatchPermission {
    /// The permission of a watch that was just authorized.
    pub(super) fn new(ctx: &RequestContext, target: &Target, options: &WatchOptions) -> Self {
        Self {
            credentials: StreamCredentials::new(ctx),
            target: target.clone(),
            field_selector: options.field_selector.clone(),
            label_selector: options.label_selector.clone(),
            fields: options.read_fields.clone(),
            next_revocation_check: Instant::now() + REVOCATION_CHECK_INTERVAL,
            next_check: Instant::now() + PERMISSION_CHECK_INTERVAL,
        }
    }

    /// Whether the user has lost the permission, by this master's own state. Checks only at intervals.
    pub(super) fn is_lost(
        &mut self,
        access: AccessControl<'_>,
        authentication: Authentication<'_>,
        now: Instant,
    ) -> bool {
        if now >= self.next_revocation_check {
            self.next_revocation_check = now + REVOCATION_CHECK_INTERVAL;
            let keys = authentication.token_keys.load();
            let time = authentication.settings.clock.now();
            if self.credentials.check(keys.as_deref(), &access.store.state(), time).is_err() {
                return true;
            }
        }
        if now < self.next_check {
            return false;
        }
        self.next_check = now + PERMISSION_CHECK_INTERVAL;
        let resource = self.target.resource();
        let selectors =
            Selectors { field: &self.field_selector, label: &self.label_selector, read_fields: &self.fields };
        let attributes = attributes(Verb::Watch.as_str(), &self.target, &resource, selectors);
        !access.authorizer.allows(&access.store.state(), &self.credentials.user, &attributes)
    }
}
