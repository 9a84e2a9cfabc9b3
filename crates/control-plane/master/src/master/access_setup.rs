//! Sets up logins, the audit log and the default roles when a master starts.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::error::ApiError;
use xebec_apiserver::audit::AuditLog;
use xebec_apiserver::authentication::login::{OidcProvider, TokenWebhook};
use xebec_apiserver::{ApiServer, ApiServerSettings, RequestContext};

use crate::config::MasterConfig;

const FIRST_RETRY_DELAY: Duration = Duration::from_millis(250);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

/// The default settings, with the logins and the audit log of a configuration.
pub(super) fn load_settings(config: &MasterConfig) -> Result<ApiServerSettings, String> {
    Ok(ApiServerSettings {
        oidc: config.oidc.as_ref().map(OidcProvider::new).transpose()?,
        token_webhook: config.token_webhook.as_ref().map(TokenWebhook::new).transpose()?,
        audit_log: config.audit.as_ref().map(AuditLog::open).transpose()?.map(Arc::new),
        ..ApiServerSettings::default()
    })
}

/// Reconciles the system objects, and writes down what the first start with a wall around namespaces finds.
pub(super) async fn write_defaults(api: &ApiServer, context: &RequestContext) -> Result<(), ApiError> {
    xebec_apiserver::system_objects::reconcile(api, context).await?;
    xebec_apiserver::record_present_reach(api, context).await
}

/// Writes the defaults once. That needs a leader, so the master serves in the meantime.
pub(super) async fn reconcile_defaults(api: Arc<ApiServer>) {
    let context = RequestContext::internal("bootstrap");
    let mut backoff = Backoff::new(FIRST_RETRY_DELAY, MAX_RETRY_DELAY);
    while let Err(error) = write_defaults(&api, &context).await {
        let delay = backoff.next_wait();
        // Early failures are normal: the other masters start too.
        if delay == MAX_RETRY_DELAY {
            tracing::warn!(%error, "failed to reconcile the default objects; will retry");
        }
        tokio::time::sleep(delay).await;
    }
}
