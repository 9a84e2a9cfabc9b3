//! Stage 1: authentication. The REST and gRPC APIs call [`crate::authentication::Authenticator`]
//! here to create the [`RequestContext`].

use std::sync::Arc;
use std::time::Duration;

use crate::authentication::service_account::{self, TokenKeys};
use crate::authentication::{Authenticator, Credentials};
use crate::outbound::Outbound;
use crate::{ApiServerSettings, DEFAULT_TIMEOUT, RequestContext, Store, User};
use arc_swap::ArcSwapOption;
use xebec_api::error::ApiError;

/// The maximum deadline of a request.
const MAX_TIMEOUT: Duration = Duration::from_secs(300);

/// Finds out who sent a request, and for how long their credentials hold.
#[derive(Clone, Copy)]
pub struct Authentication<'a> {
    pub(crate) store: &'a Arc<dyn Store>,
    pub(crate) settings: &'a ApiServerSettings,
    pub(crate) token_keys: &'a ArcSwapOption<TokenKeys>,
    /// For the token webhook.
    pub(crate) outbound: &'a Outbound,
}

impl Authentication<'_> {
    /// Authenticates a request and creates its context.
    ///
    /// # Errors
    /// `Unauthorized`, logged, with the reason.
    pub fn authenticate(
        &self,
        credentials: &Credentials<'_>,
        timeout: Option<Duration>,
    ) -> Result<RequestContext, ApiError> {
        let keys = self.token_keys.load_full();
        let settings = self.settings;
        let issuer = service_account::issuer(&settings.cluster_domain);
        let authenticator =
            Authenticator { keys: keys.as_deref(), issuer: &issuer, now: settings.clock.now() };
        self.open_context(
            authenticator.authenticate(credentials, &self.store.state()),
            credentials.peer,
            timeout,
        )
    }

    /// Creates the context of an authenticated user, or logs the refusal.
    pub(crate) fn open_context(
        &self,
        user: Result<User, ApiError>,
        peer: &str,
        timeout: Option<Duration>,
    ) -> Result<RequestContext, ApiError> {
        let user =
            user.inspect_err(|error| tracing::warn!(peer, error = %error, "refused: not authenticated"))?;
        let context = RequestContext::new(user, self.settings.ids.uid());
        Ok(context.with_timeout(timeout.unwrap_or(DEFAULT_TIMEOUT).min(MAX_TIMEOUT)))
    }
}
