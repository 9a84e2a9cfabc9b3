//! Joins the node to its cluster, and keeps its certificate valid.
//!
//! - A new node joins with a token, which pins the CA, and gets a certificate.
//! - The node renews the certificate with the certificate itself.
//! - A node whose certificate has expired joins again with a token.
//! - The key never changes: a master binds the name of a Node to it.

mod certificate;

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use rcgen::{CertificateParams, KeyPair};
use xebec_api::text_file;
use xebec_client::{Client, Credentials, Identity, Trust};
use xebec_rpc::error::with_causes;
use xebec_rpc::pinned::OTHER_CLUSTER;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;

use self::certificate::{CertificateAction, CertificateValidity};
use crate::clock::Clock;
use crate::config::Config;
use crate::error::AgentError;

/// How long a joining node tries to reach a master.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The error for a malformed token.
const TOKEN_FORM: &str = "a join token looks like xbc1<64 hex digits>.<id>.<secret>: copy the whole of it";

/// The `pki` folder, with the node's key and certificates.
pub(crate) struct NodePki(PathBuf);

impl NodePki {
    /// Opens the folder and makes the whole data folder private: the volumes in it hold Secrets with modes
    /// that any user could read.
    pub(crate) fn open(data_dir: &Path) -> Result<Self, AgentError> {
        let path = data_dir.join("pki");
        private_folder(data_dir)?;
        private_folder(&path)?;
        Ok(Self(path))
    }

    fn has(&self, name: &str) -> bool {
        self.0.join(name).exists()
    }

    pub(crate) fn read(&self, name: &str) -> Result<Vec<u8>, AgentError> {
        let path = self.0.join(name);
        fs::read(&path).map_err(|source| AgentError::Io { path, source })
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), AgentError> {
        let path = self.0.join(name);
        let part = path.with_extension("part");
        let write = || {
            let mut file =
                fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&part)?;
            file.write_all(bytes)?;
            file.sync_all()?;
            fs::rename(&part, &path)
        };
        write().map_err(|source| AgentError::Io { path: path.clone(), source })
    }

    /// Returns the node's key, and creates it if there is none. It is stored before the first request: a node
    /// that repeats a request whose answer was lost must show the same key.
    fn key(&self) -> Result<KeyPair, AgentError> {
        if self.has("node.key") {
            match KeyPair::from_pem(&String::from_utf8_lossy(&self.read("node.key")?)) {
                Ok(key) => return Ok(key),
                Err(error) => tracing::warn!(%error, "node.key cannot be read: another one takes its place"),
            }
        }
        let key = KeyPair::generate().map_err(not_signed)?;
        self.write("node.key", key.serialize_pem().as_bytes())?;
        Ok(key)
    }

    /// What to do about the certificate now.
    fn required_action(&self, now: Timestamp) -> Result<CertificateAction, AgentError> {
        let validity = CertificateValidity::from_pem(&self.read("node.crt")?);
        let validity = validity.map_err(|why| {
            AgentError::Certificate(format!("{}: {why}", self.0.join("node.crt").display()))
        })?;
        Ok(validity.required_action(now))
    }

    /// The credentials for connections to masters.
    pub(crate) fn credentials(&self) -> Result<Credentials, AgentError> {
        let identity =
            Identity::Certificate { certificate: self.read("node.crt")?, key: self.read("node.key")? };
        Ok(Credentials { trust: Trust::Ca(self.read("ca.crt")?), identity })
    }
}

fn private_folder(path: &Path) -> Result<(), AgentError> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    let private = made.and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(0o700)));
    private.map_err(|source| AgentError::Io { path: path.to_owned(), source })
}

/// Whether the node needs a token to start: it has never joined, or its certificate has expired.
///
/// # Errors
/// The data folder cannot be used, or the certificate cannot be read.
pub fn needs_token(config: &Config) -> Result<bool, AgentError> {
    Ok(membership(&NodePki::open(&config.data_dir)?, Clock::wall().now())? != Membership::Joined)
}

/// The node's membership in the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Membership {
    New,
    Joined,
    Expired,
}

fn membership(pki: &NodePki, now: Timestamp) -> Result<Membership, AgentError> {
    if !["node.key", "node.crt", "ca.crt"].iter().all(|name| pki.has(name)) {
        return Ok(Membership::New);
    }
    Ok(if pki.required_action(now)? == CertificateAction::Rejoin {
        Membership::Expired
    } else {
        Membership::Joined
    })
}

/// Joins the cluster, unless the node has a valid certificate.
pub(crate) async fn join(config: &Config, pki: &NodePki, now: Timestamp) -> Result<(), AgentError> {
    let membership = membership(pki, now)?;
    if membership == Membership::Joined {
        return Ok(());
    }
    let expired = pki.0.join("node.crt");
    let expired = expired.display();
    let (path, text) = token(config).map_err(|error| match (membership, error) {
        (Membership::Expired, AgentError::Join(why)) => {
            AgentError::Join(format!("{expired} has expired; {why}"))
        }
        (Membership::Expired, error) => AgentError::Join(format!(
            "{expired} has expired; {error}: write a new node token into it (`xctl token create`)"
        )),
        (_, error) => error,
    })?;
    if membership == Membership::Expired {
        tracing::warn!(node = config.name, "the certificate has expired: joining anew by the token");
    }
    let token = text.trim();
    let ca_hash =
        ca_hash(token).ok_or_else(|| AgentError::Join(format!("{}: {TOKEN_FORM}", path.display())))?;
    let certificate = if pki.has("node.crt") { pki.read("node.crt")? } else { Vec::new() };
    let request = v1::JoinNodeRequest {
        token: token.to_owned(),
        node_name: config.name.clone(),
        csr: csr(&pki.key()?)?,
        certificate: String::from_utf8_lossy(&certificate).into_owned(),
    };
    let answer = send_join_request(&config.masters, ca_hash, request).await?;
    pki.write("ca.crt", answer.ca_certificate.as_bytes())?;
    pki.write("node.crt", answer.certificate.as_bytes())?;
    tracing::info!(node = config.name, "joined");
    Ok(())
}

/// The path and the text of the token file.
fn token(config: &Config) -> Result<(&Path, String), AgentError> {
    let path = config.token_file.as_deref().ok_or_else(|| {
        AgentError::Join("token_file: name a file with a node token (`xctl token create`)".to_owned())
    })?;
    let bytes = fs::read(path).map_err(|source| AgentError::Io { path: path.to_owned(), source })?;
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
    let mut last = String::new();
    while tokio::time::Instant::now() < deadline {
        for master in masters {
            let channel = match xebec_rpc::pinned::connect(master, ca_hash).await {
                Ok(channel) => channel,
                Err(error) => {
                    last = format!("{master}: {}", with_causes(&error));
                    if last.contains(OTHER_CLUSTER) {
                        return Err(AgentError::Join(format!("{master}: {OTHER_CLUSTER}")));
                    }
                    continue;
                }
            };
            match NodesClient::new(channel).join(request.clone()).await {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) if status.code() == tonic::Code::Unavailable => {
                    last = format!("{master}: {}", status.message());
                }
                Err(status) => return Err(AgentError::Join(format!("{master}: {}", status.message()))),
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(AgentError::Join(format!("no master answered within {JOIN_TIMEOUT:?}: {last}")))
}

/// Renews the certificate if it is due, or joins again if it has expired.
pub(crate) async fn renew_if_due(
    config: &Config,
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
pub(crate) async fn renew(client: &Client, pki: &NodePki) -> Result<(), AgentError> {
    let key = KeyPair::from_pem(&String::from_utf8_lossy(&pki.read("node.key")?)).map_err(not_signed)?;
    let csr = csr(&key)?;
    let refused = |why: String| AgentError::Join(format!("renewal: {why}"));
    let channel = client.channel().await.map_err(|error| refused(error.to_string()))?;
    let answer = NodesClient::new(channel).renew(v1::RenewNodeRequest { csr }).await;
    let answer = answer.map_err(|status| refused(status.message().to_owned()))?.into_inner();
    pki.write("node.crt", answer.certificate.as_bytes())?;
    update_client_credentials(client, pki)
}

/// Makes the client use the current files from its next connection on.
fn update_client_credentials(client: &Client, pki: &NodePki) -> Result<(), AgentError> {
    let shown = client.set_credentials(&pki.credentials()?);
    shown.map_err(|error| AgentError::Certificate(error.to_string()))
}

fn csr(key: &KeyPair) -> Result<String, AgentError> {
    let request = CertificateParams::default().serialize_request(key).map_err(not_signed)?;
    request.pem().map_err(not_signed)
}

fn not_signed(error: rcgen::Error) -> AgentError {
    AgentError::Certificate(error.to_string())
}

#[cfg(test)]
mod tests;
