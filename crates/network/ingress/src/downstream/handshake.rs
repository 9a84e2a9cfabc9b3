//! TLS with a client. Its first message is read before the handshake starts, because the name in it may ask for a
//! passthrough, in which the endpoint shakes hands.

use std::io;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, PoisonError};

use lru::LruCache;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{Accepted, Acceptor, ResolvesServerCertUsingSni, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{DistinguishedName, RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use xebec_ingress_routes::gateway::ClientValidation;
use xebec_user_certificates::ca_certificates;

pub(crate) const HTTP_PROTOCOLS: &[&[u8]] = &[b"h2", b"http/1.1"];
const MAX_HELLO_BYTES: usize = 64 << 10;
const USUAL_HELLO_BYTES: usize = 2048;
const MAX_VALIDATIONS: NonZeroUsize = NonZeroUsize::new(64).expect("not zero");

/// Returns the ClientHello, and all bytes that were read. The caller bounds the time.
pub(super) async fn read_hello(stream: &mut TcpStream) -> io::Result<(Accepted, Vec<u8>)> {
    let mut acceptor = Acceptor::default();
    let mut bytes = Vec::with_capacity(USUAL_HELLO_BYTES);
    loop {
        let length = stream.read_buf(&mut bytes).await?;
        if length == 0 || bytes.len() > MAX_HELLO_BYTES {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut new = &bytes[bytes.len() - length..];
        while !new.is_empty() && acceptor.read_tls(&mut new)? > 0 {}
        match acceptor.accept() {
            Ok(Some(hello)) => return Ok((hello, bytes)),
            Ok(None) => {}
            Err((error, mut alert)) => {
                bytes.clear();
                alert.write_all(&mut bytes)?;
                stream.write_all(&bytes).await?;
                return Err(io::Error::other(error));
            }
        }
    }
}

/// The configurations for TLS 1.2 and 1.3. Each way to validate clients has its own session cache, so that a
/// client cannot skip a validation by resuming another session.
pub(crate) struct TlsConfigs {
    open: ServerConfig,
    validating: Mutex<LruCache<ClientValidation, ServerConfig>>,
}

impl TlsConfigs {
    pub(crate) fn new() -> Result<Self, rustls::Error> {
        Ok(Self {
            open: base_config(WebPkiClientVerifier::no_client_auth())?,
            validating: Mutex::new(LruCache::new(MAX_VALIDATIONS)),
        })
    }

    /// The configuration of one connection.
    pub(crate) fn for_connection(
        &self,
        certificate: Arc<CertifiedKey>,
        validation: Option<&ClientValidation>,
        protocols: &[&[u8]],
    ) -> io::Result<Arc<ServerConfig>> {
        let mut config = match validation {
            None => self.open.clone(),
            Some(validation) => {
                let mut known = self.validating.lock().unwrap_or_else(PoisonError::into_inner);
                known.try_get_or_insert(validation.clone(), || validating_config(validation))?.clone()
            }
        };
        config.cert_resolver = Arc::new(SingleCertAndKey::from(certificate));
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(Arc::new(config))
    }
}

fn validating_config(validation: &ClientValidation) -> io::Result<ServerConfig> {
    let verifier = match validation {
        ClientValidation::Requested => Arc::new(AnyClient),
        ClientValidation::Required(bundles) => client_verifier(bundles)?,
    };
    base_config(verifier).map_err(io::Error::other)
}

/// A verifier of clients that trusts the CAs in these bundles, and obeys the revocation lists in them.
pub(crate) fn client_verifier(bundles: &[Arc<str>]) -> io::Result<Arc<dyn ClientCertVerifier>> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(bundles.iter().flat_map(|bundle| ca_certificates(bundle)));
    // The handshake names the CAs in a list of at most 64 KiB. Without it, a client offers any certificate.
    let has_room = roots.roots.iter().map(|root| root.subject.len() + 8).sum::<usize>() < MAX_HELLO_BYTES / 2;
    let builder = WebPkiClientVerifier::builder_with_provider(
        Arc::new(roots),
        Arc::new(xebec_user_certificates::provider()),
    );
    let builder = if has_room { builder } else { builder.clear_root_hint_subjects() };
    let revoked =
        bundles.iter().flat_map(|bundle| CertificateRevocationListDer::pem_slice_iter(bundle.as_bytes()));
    builder
        .with_crls(revoked.collect::<Result<Vec<_>, _>>().map_err(io::Error::other)?)
        .build()
        .map_err(io::Error::other)
}

/// Checks only that a client has the key of the certificate that it presents.
#[derive(Debug)]
struct AnyClient;

impl ClientCertVerifier for AnyClient {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    xebec_transport::signature_methods!();
}

/// A configuration without a certificate, which each connection adds.
fn base_config(verifier: Arc<dyn ClientCertVerifier>) -> Result<ServerConfig, rustls::Error> {
    let builder = ServerConfig::builder_with_provider(Arc::new(xebec_user_certificates::provider()))
        .with_safe_default_protocol_versions()?;
    Ok(builder
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new())))
}
