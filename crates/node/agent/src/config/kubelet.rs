//! The `[kubelet]` table of a node's configuration.

use std::path::PathBuf;

use serde::Deserialize;

/// The HTTPS port at which metrics-server and Prometheus expect a kubelet.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KubeletConfig {
    /// The port at the node's address; 0 for none.
    pub port: u16,
    /// A certificate to present instead of requesting one.
    pub certificate: Option<CertificateFiles>,
}

impl Default for KubeletConfig {
    fn default() -> Self {
        Self { port: 10250, certificate: None }
    }
}

/// PEM files, which may change while the node runs.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificateFiles {
    /// The certificate, followed by its chain.
    pub cert_file: PathBuf,
    /// Its key.
    pub key_file: PathBuf,
}
