//! Keeps the node's certificate valid while the agent runs.

use std::time::Duration;

use jiff::Timestamp;
use rcgen::KeyPair;
use xebec_client::Client;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;

use super::certificate::CertificateAction;
use super::join;
use super::pki::{NodePki, certificate_error, signing_request};
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::error::AgentError;

/// How often the certificate is checked. It is valid for 30 days. The check is frequent because timers pause
/// while a host is suspended, and masters may be unreachable when a renewal is due.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(3600);

/// Checks the certificate at the start and then every hour, so that agents which restart often renew it too.
pub(crate) async fn keep_renewed(config: AgentConfig, client: Client, pki: NodePki, clock: Clock) {
    loop {
        if let Err(error) = renew_if_due(&config, &client, &pki, clock.now()).await {
            tracing::error!(%error, "failed to renew the certificate; retrying in an hour");
        }
        tokio::time::sleep(CERTIFICATE_CHECK_INTERVAL).await;
    }
}

/// Renews the certificate if it is due, or joins again if it has expired.
pub(super) async fn renew_if_due(
    config: &AgentConfig,
    client: &Client,
    pki: &NodePki,
    now: Timestamp,
) -> Result<(), AgentError> {
    match pki.required_action(now)? {
        CertificateAction::Keep => Ok(()),
        CertificateAction::Renew => renew(client, pki).await,
        CertificateAction::Rejoin => {
            join(config, pki, now).await?;
            update_client_credentials(client, pki)
        }
    }
}

/// Renews the certificate for the same key. Only one file is replaced, so that key and certificate match even
/// after a crash.
pub(super) async fn renew(client: &Client, pki: &NodePki) -> Result<(), AgentError> {
    let key =
        KeyPair::from_pem(&String::from_utf8_lossy(&pki.read("node.key")?)).map_err(certificate_error)?;
    let csr = signing_request(&key)?;
    let renewal_error = |cause: String| AgentError::Join(format!("renewal: {cause}"));
    let channel = client.channel().await.map_err(|error| renewal_error(error.to_string()))?;
    let response = NodesClient::new(channel).renew(v1::RenewNodeRequest { csr }).await;
    let response = response.map_err(|status| renewal_error(status.message().to_owned()))?.into_inner();
    pki.write("node.crt", response.certificate.as_bytes())?;
    update_client_credentials(client, pki)
}

/// Makes the client use the current files from its next connection on.
fn update_client_credentials(client: &Client, pki: &NodePki) -> Result<(), AgentError> {
    client.set_credentials(&pki.credentials()?).map_err(certificate_error)
}
