//! A master's certificates and keys under `pki/`, readable only by their owner.

use std::fs;
use std::path::{Path, PathBuf};

use xebec_raft::FeatureLevel;

use crate::error::MasterError;

/// The CAs that clients trust.
pub(crate) const CA_FILE: &str = "ca.crt";
/// The CAs of the other masters.
pub(crate) const PEER_CA_FILE: &str = "peer-ca.crt";
/// The certificate of the client port.
const SERVING_CERTIFICATE_FILE: &str = "serving.crt";

/// The certificate and key files of a master.
#[derive(Clone, Debug)]
pub(crate) struct PkiFiles(PathBuf);

impl PkiFiles {
    /// Opens the folder `pki/` of a data folder, or creates it.
    ///
    /// # Errors
    /// [`MasterError::Io`].
    pub(crate) fn open(data_dir: &Path) -> Result<Self, MasterError> {
        let path = data_dir.join("pki");
        create_private_folder(&path)?;
        Ok(Self(path))
    }

    /// Reads a file.
    ///
    /// # Errors
    /// [`MasterError::Io`].
    pub(crate) fn read(&self, name: &str) -> Result<Vec<u8>, MasterError> {
        let path = self.0.join(name);
        fs::read(&path).map_err(|source| MasterError::Io { path, source })
    }

    /// Reads a text file.
    ///
    /// # Errors
    /// [`MasterError::Io`].
    pub(crate) fn read_text(&self, name: &str) -> Result<String, MasterError> {
        Ok(String::from_utf8_lossy(&self.read(name)?).into_owned())
    }

    /// The sealing key, which is empty if its file is missing.
    pub(crate) fn read_sealing_key(&self) -> Result<Vec<u8>, MasterError> {
        let path = self.0.join("sealing.key");
        let key = xebec_files::if_found(fs::read(&path));
        key.map(Option::unwrap_or_default).map_err(|source| MasterError::Io { path, source })
    }

    /// Writes a file atomically.
    ///
    /// # Errors
    /// [`MasterError::Io`].
    pub(crate) fn write(&self, name: &str, bytes: impl AsRef<[u8]>) -> Result<(), MasterError> {
        write_private(&self.0.join(name), bytes.as_ref())
    }

    /// Writes the certificate of the client port, after a line that names this release. Readers of PEM skip that line.
    ///
    /// # Errors
    /// [`MasterError::Io`].
    pub(super) fn write_serving_certificate(&self, certificate: &str) -> Result<(), MasterError> {
        self.write(SERVING_CERTIFICATE_FILE, release_line() + certificate)
    }

    /// Whether no other release has run on this folder since this one did. Every release replaces the certificate of the
    /// client port at each start, so that file tells even of one that keeps no record of its runs.
    pub(crate) fn was_last_used_by_this_release(&self) -> bool {
        self.read_text(SERVING_CERTIFICATE_FILE).is_ok_and(|text| text.starts_with(&release_line()))
    }
}

fn release_line() -> String {
    format!("Saved by a master of feature level {}\n", FeatureLevel::SUPPORTED)
}

/// Creates a folder that only its owner can access, or restricts an existing one. The store's
/// library creates world-readable files in it.
///
/// # Errors
/// [`MasterError::Io`].
pub(crate) fn create_private_folder(path: &Path) -> Result<(), MasterError> {
    xebec_files::create_private_folder(path)
        .map_err(|source| MasterError::Io { path: path.to_owned(), source })
}

/// Writes a file atomically and durably, readable only by its owner. A master that loses its
/// sealing key can no longer decrypt the cluster's keys.
///
/// # Errors
/// [`MasterError::Io`].
pub(crate) fn write_private(path: &Path, bytes: &[u8]) -> Result<(), MasterError> {
    xebec_files::write_durably(path, bytes)
        .map_err(|source| MasterError::Io { path: path.to_owned(), source })
}
