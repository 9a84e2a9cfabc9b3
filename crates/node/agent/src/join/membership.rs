//! Asks the masters whether a node still belongs to their cluster.
//!
//! Its files cannot tell. A restore takes back the CA that has signed its certificate, and a node that was off may not
//! know the CA that the masters use now.

use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use xebec_client::{Client, ClientSettings, Reason};

use super::masters::{EPOCH_FILE, known_masters, parse_master_addresses};
use super::needs_token;
use super::pki::{NodePki, certificate_error};
use crate::config::AgentConfig;
use crate::error::AgentError;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// How a node stands with the masters that it knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeMembership {
    /// A master accepts its certificate.
    Accepted,
    /// It must join with a token, for this reason.
    NeedsToken(String),
    /// It has a certificate, and no master answers.
    Unknown,
}

/// Asks each master on its own, so that neither a silent one hides a refusal, nor a refusal hides one that accepts.
///
/// # Errors
/// The node's files cannot be used.
pub fn check_membership(config: &AgentConfig) -> BoxFuture<'_, Result<NodeMembership, AgentError>> {
    Box::pin(async move {
        if !config.data_dir.exists() || needs_token(config)? {
            return Ok(NodeMembership::NeedsToken("its certificate is missing or has expired".to_owned()));
        }
        let pki = NodePki::open(&config.data_dir)?;
        let credentials = pki.credentials()?;
        let mut answers = FuturesUnordered::new();
        for master in parse_master_addresses(&known_masters(config, &pki))? {
            let settings = ClientSettings { deadline: ANSWER_TIMEOUT, ..ClientSettings::default() };
            let client = Client::new(vec![master], &credentials).map_err(certificate_error)?;
            let client = client.with_epoch_file(pki.path(EPOCH_FILE));
            answers.push(async move { client.with_settings(settings).discover().await });
        }
        let mut membership = NodeMembership::Unknown;
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(_) => return Ok(NodeMembership::Accepted),
                Err(error) if error.reason == Reason::Unauthorized => {
                    membership = NodeMembership::NeedsToken(error.message)
                }
                Err(error) => tracing::debug!(%error, "a master does not say whether it accepts this node"),
            }
        }
        Ok(membership)
    })
}
