//! Keeps the node's certificate valid while the agent runs, and joins again when no master accepts it.

use std::time::Duration;

use jiff::Timestamp;
use rcgen::KeyPair;
use tokio::sync::watch;
use xebec_client::{Client, Credentials, Trust};
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;

use super::certificate::{CertificateAction, issuer_position};
use super::membership::{NodeMembership, check_membership};
use super::pki::{NodePki, certificate_error, signing_request};
use super::{bar_retired_token, join, rejoin};
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::error::AgentError;

/// How often the certificate is checked. It is valid for 30 days. The check is frequent because timers pause
/// while a host is suspended, and masters may be unreachable when a renewal is due.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// How long a node is without a session before it asks whether the masters refuse it, and before it asks again.
const REJOIN_INTERVAL: Duration = Duration::from_secs(2);
const REJOIN_ADVICE: &str = "after a restore or a change of the CA, it needs a new token from `xctl token create`: \
    run `xebec join` with it, or write it into token_file";

/// Checks the certificate when a session opens and then every hour, so that agents which restart often renew it too.
/// Also does so when the masters announce other CAs. `announced_ca` is `None` without a session.
pub(crate) async fn keep_renewed(
    config: AgentConfig,
    client: Client,
    pki: NodePki,
    clock: Clock,
    mut announced_ca: watch::Receiver<Option<String>>,
) {
    loop {
        let announced = announced_ca.borrow_and_update().clone();
        let Some(announced) = announced else {
            tokio::select! {
                () = tokio::time::sleep(REJOIN_INTERVAL) => {}
                Ok(()) = announced_ca.changed() => continue,
            }
            if let Err(error) = rejoin_if_refused(&config, &client, &pki).await {
                tracing::error!(%error, "this node cannot get into its cluster");
            }
            continue;
        };
        let stored = store_ca(&config, &client, &pki, &announced);
        let pause = match renew_if_due(&config, &client, &pki, clock.now()).await.and(stored) {
            Ok(()) => CERTIFICATE_CHECK_INTERVAL,
            Err(error) => {
                tracing::error!(%error, "failed to renew the certificate; retrying in a minute");
                RETRY_INTERVAL
            }
        };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            Ok(()) = announced_ca.changed() => {}
        }
    }
}

/// Joins with the token in the token file, if the masters refuse the node or the node does not trust them.
pub(super) async fn rejoin_if_refused(
    config: &AgentConfig,
    client: &Client,
    pki: &NodePki,
) -> Result<(), AgentError> {
    let NodeMembership::NeedsToken(refusal) = check_membership(config).await? else { return Ok(()) };
    let rejoined = rejoin(config, pki).await;
    rejoined.map_err(|error| AgentError::Certificate(format!("{refusal}; {REJOIN_ADVICE} ({error})")))?;
    update_client_credentials(client, pki)
}

/// Trusts these CAs from now on. The pods get them from the file.
pub(super) fn store_ca(
    config: &AgentConfig,
    client: &Client,
    pki: &NodePki,
    announced: &str,
) -> Result<(), AgentError> {
    bar_retired_token(config, pki, announced)?;
    if pki.read("ca.crt").is_ok_and(|stored| stored == announced.as_bytes()) {
        return Ok(());
    }
    let credentials = Credentials { trust: Trust::Ca(announced.into()), ..pki.credentials()? };
    client.set_credentials(&credentials).map_err(certificate_error)?;
    tracing::info!("the cluster has another CA");
    pki.write("ca.crt", announced.as_bytes())
}

/// Renews the certificate if it is due or its CA was replaced, or joins again if it has expired.
pub(super) async fn renew_if_due(
    config: &AgentConfig,
    client: &Client,
    pki: &NodePki,
    now: Timestamp,
) -> Result<(), AgentError> {
    match pki.required_action(now)? {
        // The first CA is the newest.
        CertificateAction::Keep
            if issuer_position(&pki.read("node.crt")?, &pki.read("ca.crt")?) == Some(0) =>
        {
            Ok(())
        }
        CertificateAction::Keep | CertificateAction::Renew => renew(client, pki).await,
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
