//! What a port presents and whom it trusts. Both follow from the cluster's keys, and are saved for the next start.

use std::sync::Arc;

use jiff::Timestamp;

use super::files::{CA_FILE, PEER_CA_FILE};
use super::{ClusterKeys, MasterPort, PkiFiles, ServingCertificate, TrustedAuthorities};
use crate::config::MasterConfig;
use crate::error::MasterError;

/// The replaceable parts of a port's TLS. Clones share them.
#[derive(Clone)]
pub(crate) struct PortTls {
    pub(crate) port: MasterPort,
    pub(crate) certificate: Arc<ServingCertificate>,
    pub(crate) trust: Arc<TrustedAuthorities>,
}

impl PortTls {
    /// A port that fails every handshake until it is renewed.
    pub(crate) fn new(port: MasterPort) -> Self {
        Self { port, certificate: Arc::default(), trust: Arc::default() }
    }

    /// The peer port as it was last saved.
    pub(crate) fn load_peer(files: &PkiFiles) -> Result<Self, MasterError> {
        // The folder of an earlier release has one CA for everything.
        let bundle = files.read_text(PEER_CA_FILE).or_else(|_| files.read_text(CA_FILE))?;
        let certificate =
            ServingCertificate::new(&files.read_text("peer.key")?, &files.read_text("peer.crt")?, &bundle)?;
        Ok(Self { port: MasterPort::Peer, certificate, trust: TrustedAuthorities::from_pem(&bundle)? })
    }

    /// Trusts the CAs of these keys and gets a new certificate, from the next connection on. Then saves both.
    pub(crate) fn renew(
        &self,
        config: &MasterConfig,
        keys: &ClusterKeys,
        files: &PkiFiles,
        now: Timestamp,
    ) -> Result<(), MasterError> {
        let (authority, bundle_file, saved_bundle) = match self.port {
            MasterPort::Client => (keys.server_authority(), CA_FILE, keys.client_bundle()),
            MasterPort::Peer => (keys.authority(), PEER_CA_FILE, keys.port_bundle(self.port)),
        };
        let (key, certificate) = authority.issue(&self.port.certificate_purpose(config), now)?;
        self.trust.replace(&keys.port_bundle(self.port))?;
        self.certificate.replace(&key, &certificate, authority.certificate())?;
        if files.read_text(bundle_file).ok().as_ref() != Some(&saved_bundle) {
            files.write(bundle_file, saved_bundle)?;
        }
        self.port.save_certificate(files, key, certificate)
    }
}
