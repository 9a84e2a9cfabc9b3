//! The node's key and certificates on disk. Every file is private and is replaced atomically.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use rcgen::{CertificateParams, KeyPair};
use xebec_client::{Credentials, Identity, Trust};

use super::certificate::{CertificateAction, CertificateValidity};
use crate::error::AgentError;

pub(super) const PKI_FOLDER: &str = "pki";

/// The `pki` folder, with the node's key and certificates.
#[derive(Clone)]
pub(crate) struct NodePki(PathBuf);

impl NodePki {
    /// Opens the folder and makes the whole data folder private: the volumes in it hold Secrets with modes
    /// that any user could read.
    pub(crate) fn open(data_dir: &Path) -> Result<Self, AgentError> {
        let path = data_dir.join(PKI_FOLDER);
        for folder in [data_dir, path.as_path()] {
            xebec_files::create_private_folder(folder).map_err(AgentError::at(folder))?;
        }
        Ok(Self(path))
    }

    /// The path of a file in the folder.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.path(name).exists()
    }

    pub(crate) fn read(&self, name: &str) -> Result<Vec<u8>, AgentError> {
        let path = self.path(name);
        fs::read(&path).map_err(|source| AgentError::Io { path, source })
    }

    pub(crate) fn write(&self, name: &str, bytes: &[u8]) -> Result<(), AgentError> {
        let path = self.path(name);
        xebec_files::write_durably(&path, bytes).map_err(|source| AgentError::Io { path, source })
    }

    /// Returns a key, and creates it if there is none. It is stored before the first request: a node
    /// that repeats a request whose answer was lost must show the same key.
    pub(crate) fn load_or_create_key(&self, name: &str) -> Result<KeyPair, AgentError> {
        if self.has(name) {
            match KeyPair::from_pem(&String::from_utf8_lossy(&self.read(name)?)) {
                Ok(key) => return Ok(key),
                Err(error) => tracing::warn!(%error, "{name} is invalid: generating a new key"),
            }
        }
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(certificate_error)?;
        self.write(name, key.serialize_pem().as_bytes())?;
        Ok(key)
    }

    /// What to do about the certificate now.
    pub(super) fn required_action(&self, now: Timestamp) -> Result<CertificateAction, AgentError> {
        let validity = CertificateValidity::from_pem(&self.read("node.crt")?);
        let validity = validity
            .map_err(|why| AgentError::Certificate(format!("{}: {why}", self.path("node.crt").display())))?;
        Ok(validity.required_action(now))
    }

    /// The credentials for connections to masters.
    pub(crate) fn credentials(&self) -> Result<Credentials, AgentError> {
        let identity =
            Identity::Certificate { certificate: self.read("node.crt")?, key: self.read("node.key")? };
        Ok(Credentials { trust: Trust::Ca(self.read("ca.crt")?), identity })
    }
}

pub(super) fn signing_request(key: &KeyPair) -> Result<String, AgentError> {
    let request = CertificateParams::default().serialize_request(key).map_err(certificate_error)?;
    request.pem().map_err(certificate_error)
}

pub(super) fn certificate_error(cause: impl ToString) -> AgentError {
    AgentError::Certificate(cause.to_string())
}
