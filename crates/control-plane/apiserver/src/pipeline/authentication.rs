//! Stage 1: authentication. The REST and gRPC APIs create the [`RequestContext`] here.
//! [`crate::authentication`] has the rules for each kind of credentials.

use std::sync::Arc;
use std::time::Duration;

use crate::authentication::service_account::TokenKeys;
use crate::authentication::{Credentials, bearer_token};
use crate::outbound::Outbound;
use crate::request::context::AccountToken;
use crate::{ApiServerSettings, DEFAULT_TIMEOUT, RequestContext, Store, User};
use arc_swap::ArcSwapOption;
use xebec_apimachinery::error::ApiError;

/// The maximum deadline of a request.
const MAX_TIMEOUT: Duration = Duration::from_secs(300);

/// Finds out who sent a request, and for how long their credentials hold.
#[derive(Clone, Copy)]
pub struct Authentication<'a> {
    pub(crate) store: &'a Arc<dyn Store>,
    pub(crate) settings: &'a ApiServerSettings,
    pub(crate) token_keys: &'a Arc<ArcSwapOption<TokenKeys>>,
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
        self.context_for(self.find_user(credentials, &self.store.state()), credentials, timeout)
    }

    /// Like [`Self::authenticate`], but a refusal is decided again behind a barrier: a token's pod may be newer than
    /// this master's state. Concurrent barriers share one request to the leader.
    pub(crate) async fn authenticate_current(
        &self,
        credentials: &Credentials<'_>,
        timeout: Option<Duration>,
    ) -> Result<RequestContext, ApiError> {
        let mut user = self.find_user(credentials, &self.store.state());
        if user.is_err() && credentials.may_be_valid() {
            self.store.barrier().await?;
            user = self.find_user(credentials, &self.store.state());
        }
        self.context_for(user, credentials, timeout)
    }

    fn context_for(
        &self,
        user: Result<User, ApiError>,
        credentials: &Credentials<'_>,
        timeout: Option<Duration>,
    ) -> Result<RequestContext, ApiError> {
        let context = self.open_context(user, credentials.peer, timeout)?;
        let certificate =
            if credentials.authorization.is_none() { credentials.certificate.map(Arc::from) } else { None };
        let token = credentials.authorization.and_then(bearer_token).map(|token| AccountToken(token.into()));
        Ok(RequestContext { certificate, token, ..context })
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
        let timeout = timeout.unwrap_or(DEFAULT_TIMEOUT).min(MAX_TIMEOUT);
        Ok(RequestContext { timeout, ..RequestContext::new(user, self.settings.ids.uid()) })
    }
}
