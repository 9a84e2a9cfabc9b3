//! The client's trust and identity, and the rustls configuration made from them: TLS 1.3, ring,
//! HTTP/2.

pub(crate) mod bearer;
mod ca_file;
pub(crate) mod in_cluster;

use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use self::ca_file::CaFileVerifier;

/// Trust and identity of a client.
#[derive(Clone)]
pub struct Credentials {
    /// The trusted CA.
    pub trust: Trust,
    /// The client's identity.
    pub identity: Identity,
}

/// Which servers the client trusts.
#[derive(Clone)]
pub enum Trust {
    /// Servers with a certificate of this CA, in PEM.
    Ca(Vec<u8>),
    /// Servers with a certificate of a CA in this file, which is read for each connection.
    CaFile(PathBuf),
    /// None, for servers on loopback without TLS.
    None,
}

/// The client's identity.
#[derive(Clone)]
pub enum Identity {
    /// None, for a node that joins with a token.
    Anonymous,
    /// A client certificate and its key, in PEM.
    Certificate {
        /// The certificate with its intermediates.
        certificate: Vec<u8>,
        /// The private key.
        key: Vec<u8>,
    },
    /// A bearer token.
    Token(String),
    /// A file with a bearer token, which is read again regularly.
    TokenFile(PathBuf),
}

/// Why credentials are not a valid TLS configuration.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The CA, certificate or key is not valid PEM.
    #[error("{field}: invalid PEM: {source}")]
    Pem {
        /// The kubeconfig field or the setting at fault.
        field: &'static str,
        /// The parser's error.
        source: rustls_pki_types::pem::Error,
    },
    /// The PEM holds no certificate.
    #[error("{0}: no certificate found")]
    Empty(&'static str),
    /// The token cannot be a header value.
    #[error("token: contains control characters")]
    Token,
    /// rustls rejects the certificate or key.
    #[error("{field}: {source}")]
    Rejected {
        /// The kubeconfig field or the setting at fault.
        field: &'static str,
        /// The error of rustls.
        source: rustls::Error,
    },
}

const CA: &str = "certificate-authority";
const CERTIFICATE: &str = "client-certificate";
const KEY: &str = "client-key";

impl Credentials {
    /// The TLS configuration of all connections.
    ///
    /// # Errors
    /// [`TlsError`] with the field at fault.
    pub fn tls(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let builder = self.builder_with_trust()?;
        let mut config = match &self.identity {
            Identity::Certificate { certificate, key } => {
                let chain = certificates(certificate, CERTIFICATE)?;
                let key = PrivateKeyDer::from_pem_slice(key)
                    .map_err(|source| TlsError::Pem { field: KEY, source })?;
                builder
                    .with_client_auth_cert(chain, key)
                    .map_err(|source| TlsError::Rejected { field: CERTIFICATE, source })?
            }
            Identity::Anonymous | Identity::Token(_) | Identity::TokenFile(_) => {
                builder.with_no_client_auth()
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config))
    }

    fn builder_with_trust(&self) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TlsError> {
        let builder = ClientConfig::builder_with_provider(xebec_transport::tls::provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|source| TlsError::Rejected { field: "TLS 1.3", source })?;
        Ok(match &self.trust {
            Trust::Ca(pem) => builder.with_root_certificates(root_store(pem)?),
            Trust::CaFile(path) => {
                builder.dangerous().with_custom_certificate_verifier(Arc::new(CaFileVerifier(path.clone())))
            }
            Trust::None => builder.with_root_certificates(RootCertStore::empty()),
        })
    }
}

fn root_store(pem: &[u8]) -> Result<RootCertStore, TlsError> {
    let mut root_store = RootCertStore::empty();
    for certificate in certificates(pem, CA)? {
        root_store.add(certificate).map_err(|source| TlsError::Rejected { field: CA, source })?;
    }
    Ok(root_store)
}

fn certificates(pem: &[u8], field: &'static str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(pem)
        .collect::<Result<_, _>>()
        .map_err(|source| TlsError::Pem { field, source })?;
    if certificates.is_empty() { Err(TlsError::Empty(field)) } else { Ok(certificates) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_broken_credential() {
        let broken = Credentials { trust: Trust::Ca(b"no pem".to_vec()), identity: Identity::Anonymous };
        let error = broken.tls().expect_err("no CA");
        assert_eq!(error.to_string(), "certificate-authority: no certificate found");
    }
}
