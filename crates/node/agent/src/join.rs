//! Joins the node to its cluster, and keeps its certificate valid.
//!
//! - A new node joins with a token, which pins the CA, and gets a certificate.
//! - The node renews the certificate with the certificate itself.
//! - A node whose certificate has expired, or that no master accepts, joins again with a token.
//! - The key never changes: a master binds the name of a Node to it.

pub(crate) mod certificate;
pub(crate) mod cluster_domain;
pub(crate) mod external_masters;
pub(crate) mod masters;
pub(crate) mod membership;
pub(crate) mod nat;
pub(crate) mod pki;
pub(crate) mod renewal;
pub(crate) mod revocations;

use std::fs;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use xebec_files::text_file;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;
use xebec_transport::error::with_causes;
use xebec_transport::pinned::{PinnedConnectError, hash};

use self::certificate::{CertificateAction, has_ca};
use self::pki::{NodePki, PKI_FOLDER, signing_request};
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::error::AgentError;

/// How long a joining node tries to reach a master.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The error for a malformed token.
const MALFORMED_TOKEN: &str =
    "a join token looks like xbc1<64 hex digits>.<id>.<secret>: copy the whole token";
/// The file with the hash of a token whose CA the cluster has retired.
const RETIRED_TOKEN_FILE: &str = "retired-token";

/// Whether the node has ever joined a cluster.
#[must_use]
pub fn has_certificate(config: &AgentConfig) -> bool {
    config.data_dir.join(PKI_FOLDER).join("node.crt").exists()
}

/// Whether a token pins a CA that the node trusts, and so is certainly one of its own cluster.
#[must_use]
pub fn trusts_token(config: &AgentConfig, token: &str) -> bool {
    let bundle = fs::read(config.data_dir.join(PKI_FOLDER).join("ca.crt")).unwrap_or_default();
    ca_hash(token.trim()).is_some_and(|pinned| has_ca(&bundle, pinned))
}

/// Whether the node needs a token to start: it has never joined, or its certificate has expired.
///
/// # Errors
/// The data folder cannot be used, or the certificate cannot be read.
pub fn needs_token(config: &AgentConfig) -> Result<bool, AgentError> {
    Ok(join_state(&NodePki::open(&config.data_dir)?, Clock::wall().now())? != JoinState::Joined)
}

/// The node's membership in the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinState {
    New,
    Joined,
    Expired,
}

fn join_state(pki: &NodePki, now: Timestamp) -> Result<JoinState, AgentError> {
    if !["node.key", "node.crt", "ca.crt"].iter().all(|name| pki.has(name)) {
        return Ok(JoinState::New);
    }
    Ok(if pki.required_action(now)? == CertificateAction::Rejoin {
        JoinState::Expired
    } else {
        JoinState::Joined
    })
}

/// Joins the cluster, unless the node has a valid certificate.
pub(crate) async fn join(config: &AgentConfig, pki: &NodePki, now: Timestamp) -> Result<(), AgentError> {
    let join_state = join_state(pki, now)?;
    if join_state == JoinState::Joined {
        return Ok(());
    }
    let certificate_path = pki.path("node.crt");
    let certificate_path = certificate_path.display();
    let (path, text) = read_token(config).map_err(|error| match (join_state, error) {
        (JoinState::Expired, AgentError::Join(cause)) => {
            AgentError::Join(format!("{certificate_path} has expired; {cause}"))
        }
        (JoinState::Expired, error) => AgentError::Join(format!(
            "{certificate_path} has expired; {error}: write a new node token into it (`xctl token create`)"
        )),
        (_, error) => error,
    })?;
    if join_state == JoinState::Expired {
        tracing::warn!(node = config.name, "the certificate has expired: rejoining with the token");
    }
    join_with_token(config, pki, join_state, path, text.trim()).await
}

/// Joins again although the certificate has not expired.
async fn rejoin(config: &AgentConfig, pki: &NodePki) -> Result<(), AgentError> {
    let (path, text) = read_token(config)?;
    join_with_token(config, pki, JoinState::Joined, path, text.trim()).await
}

/// Bars the token in the token file if it pins none of the cluster's CAs. Otherwise whoever has the key of a retired CA
/// could pose as a master that refuses the node, and the node would join it.
fn bar_retired_token(config: &AgentConfig, pki: &NodePki, bundle: &str) -> Result<(), AgentError> {
    let Ok((_, text)) = read_token(config) else { return Ok(()) };
    let token = text.trim();
    if ca_hash(token).is_none_or(|pinned| has_ca(bundle.as_bytes(), pinned)) || is_barred(pki, token) {
        return Ok(());
    }
    pki.write(RETIRED_TOKEN_FILE, hash(token.as_bytes()).as_bytes())
}

fn is_barred(pki: &NodePki, token: &str) -> bool {
    pki.read(RETIRED_TOKEN_FILE).is_ok_and(|barred| barred == hash(token.as_bytes()).as_bytes())
}

/// Gets a certificate and the cluster's CAs. `path` is the token's file.
async fn join_with_token(
    config: &AgentConfig,
    pki: &NodePki,
    join_state: JoinState,
    path: &Path,
    token: &str,
) -> Result<(), AgentError> {
    if join_state != JoinState::New && is_barred(pki, token) {
        let path = path.display();
        return Err(AgentError::Join(format!(
            "{path}: the CA of this token was retired: create a new token"
        )));
    }
    let ca_hash =
        ca_hash(token).ok_or_else(|| AgentError::Join(format!("{}: {MALFORMED_TOKEN}", path.display())))?;
    let certificate = if pki.has("node.crt") { pki.read("node.crt")? } else { Vec::new() };
    let request = v1::JoinNodeRequest {
        token: token.to_owned(),
        node_name: config.name.clone(),
        csr: signing_request(&pki.load_or_create_key("node.key")?)?,
        certificate: String::from_utf8_lossy(&certificate).into_owned(),
    };
    let response = send_join_request(&masters::known_masters(config, pki), ca_hash, request).await?;
    // A node that has run with these networks only warns about them.
    if join_state == JoinState::New {
        xebec_runtime::check_cluster_networks(&response.pod_cidr, &response.service_cidr).await?;
        nat::record(config, pki, &response.observed_address)?;
    }
    let is_known_cluster =
        join_state != JoinState::New && pki.read("ca.crt").is_ok_and(|bundle| has_ca(&bundle, ca_hash));
    if !is_known_cluster {
        masters::forget_epoch(pki)?;
    }
    cluster_domain::record(pki, &response.cluster_domain)?;
    pki.write("ca.crt", response.ca_certificate.as_bytes())?;
    pki.write("node.crt", response.certificate.as_bytes())?;
    tracing::info!(node = config.name, "joined");
    Ok(())
}

/// The path and the text of the token file.
fn read_token(config: &AgentConfig) -> Result<(&Path, String), AgentError> {
    let path = config.token_file.as_deref().ok_or_else(|| {
        AgentError::Join("token_file: specify a file with a node token (`xctl token create`)".to_owned())
    })?;
    let bytes = fs::read(path).map_err(AgentError::at(path))?;
    let text = text_file::decode(bytes);
    Ok((path, text.map_err(|error| AgentError::Join(format!("token_file {}: {error}", path.display())))?))
}

/// The CA hash in a token; `None` if the token is malformed.
fn ca_hash(token: &str) -> Option<&str> {
    let (hash, secret) = token.strip_prefix("xbc1")?.split_once('.')?;
    (hash.len() == 64 && secret.contains('.')).then_some(hash)
}

async fn send_join_request(
    masters: &[String],
    ca_hash: &str,
    request: v1::JoinNodeRequest,
) -> Result<v1::JoinNodeResponse, AgentError> {
    let deadline = tokio::time::Instant::now() + JOIN_TIMEOUT;
    let mut last_error = String::new();
    while tokio::time::Instant::now() < deadline {
        for master in masters {
            let channel = match xebec_transport::pinned::connect(master, ca_hash).await {
                Ok(channel) => channel,
                Err(error) => {
                    last_error = format!("{master}: {}", with_causes(&error));
                    if matches!(error, PinnedConnectError::OtherCluster) {
                        return Err(AgentError::Join(last_error));
                    }
                    continue;
                }
            };
            match NodesClient::new(channel).join(request.clone()).await {
                Ok(response) => return Ok(response.into_inner()),
                // A master takes only a few joins at once from one address.
                Err(status)
                    if matches!(status.code(), tonic::Code::Unavailable | tonic::Code::ResourceExhausted) =>
                {
                    last_error = format!("{master}: {}", status.message());
                }
                Err(status) => return Err(AgentError::Join(format!("{master}: {}", status.message()))),
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(AgentError::Join(format!("no master answered within {JOIN_TIMEOUT:?}: {last_error}")))
}

#[cfg(test)]
mod tests;
