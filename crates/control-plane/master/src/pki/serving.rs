//! The certificate that a port presents, and that a master presents to other masters. It can be
//! replaced while the port serves.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::{ResolvesClientCert, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::error::MasterError;

/// A replaceable certificate with its key. The default has none yet, and fails every handshake.
#[derive(Debug, Default)]
pub(crate) struct ServingCertificate(std::sync::RwLock<Option<Arc<CertifiedKey>>>);

impl ServingCertificate {
    /// Loads PEM texts. The CA is part of the chain, for clients that know only its hash.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn new(key: &str, certificate: &str, ca: &str) -> Result<Arc<Self>, MasterError> {
        Ok(Arc::new(Self(std::sync::RwLock::new(Some(load(key, certificate, ca)?)))))
    }

    /// Loads a certificate of another CA, with the chain that follows it in its text.
    pub(crate) fn foreign(key: &str, chain: &str) -> Result<Arc<Self>, MasterError> {
        let chain =
            CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>().map_err(pem_error)?;
        Ok(Arc::new(Self(std::sync::RwLock::new(Some(with_key(chain, key)?)))))
    }

    /// When the certificate expires, in seconds since 1970.
    pub(crate) fn expires_at(&self) -> Option<i64> {
        super::expires_at(self.0.read().expect("lock is not poisoned").as_ref()?.cert.first()?)
    }

    /// Whether there is a certificate, and it does not name this address.
    pub(crate) fn is_for_another_address(&self, address: IpAddr) -> bool {
        let current = self.0.read().expect("lock is not poisoned");
        let Some(leaf) = current.as_ref().and_then(|current| current.cert.first()) else { return false };
        ParsedCertificate::try_from(leaf).and_then(|leaf| verify_server_name(&leaf, &address.into())).is_err()
    }

    /// Replaces the certificate for new connections.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn replace(&self, key: &str, certificate: &str, ca: &str) -> Result<(), MasterError> {
        let fresh = load(key, certificate, ca)?;
        *self.0.write().expect("lock is not poisoned") = Some(fresh);
        Ok(())
    }
}

impl ResolvesServerCert for ServingCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.read().expect("lock is not poisoned").clone()
    }
}

impl ResolvesClientCert for ServingCertificate {
    fn resolve(&self, _issuers: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.read().expect("lock is not poisoned").clone()
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn load(key: &str, certificate: &str, ca: &str) -> Result<Arc<CertifiedKey>, MasterError> {
    let chain =
        [certificate, ca].map(|text| CertificateDer::from_pem_slice(text.as_bytes()).map_err(pem_error));
    with_key(chain.into_iter().collect::<Result<_, _>>()?, key)
}

fn pem_error(error: impl std::fmt::Display) -> MasterError {
    MasterError::Certificate(error.to_string())
}

fn with_key(chain: Vec<CertificateDer<'static>>, key: &str) -> Result<Arc<CertifiedKey>, MasterError> {
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(pem_error)?;
    let key = rustls::crypto::ring::sign::any_supported_type(&key)?;
    let certified = CertifiedKey::new(chain, key);
    certified.keys_match()?;
    Ok(Arc::new(certified))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::StreamExt as _;
    use rustls::pki_types::ServerName;
    use rustls::{ClientConfig, RootCertStore};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;
    use tokio_rustls::TlsConnector;
    use tokio_rustls::client::TlsStream;
    use tokio_util::sync::CancellationToken;
    use xebec_apiserver::clock::{Clock as _, SystemClock};
    use xebec_transport::tls;

    use super::*;
    use crate::pki::{CertificateAuthority, CertificatePurpose, MasterPort, certificate_der};
    use crate::ports::listen;

    /// Connects with a new client, which has no TLS session to resume.
    async fn connect(address: &str, ca: &CertificateAuthority) -> TlsStream<TcpStream> {
        let mut roots = RootCertStore::empty();
        roots.add(certificate_der(ca.certificate()).expect("a CA").into()).expect("a CA");
        let config = ClientConfig::builder_with_provider(tls::provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("TLS 1.3")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let tcp = TcpStream::connect(address).await.expect("port accepts connections");
        let name = ServerName::try_from("127.0.0.1").expect("an address");
        TlsConnector::from(Arc::new(config)).connect(name, tcp).await.expect("a handshake")
    }

    fn presented_certificate(stream: &TlsStream<TcpStream>) -> Vec<u8> {
        stream.get_ref().1.peer_certificates().expect("server presents a certificate")[0].to_vec()
    }

    #[tokio::test]
    async fn new_certificate_applies_to_new_connections_only() {
        let now = SystemClock.now();
        let ca = CertificateAuthority::create("c-1", now).expect("a CA");
        let purpose =
            CertificatePurpose::Serving { name: "m1".to_owned(), names: vec!["127.0.0.1".to_owned()] };
        let [first, second] = [(); 2].map(|()| ca.issue(&purpose, now).expect("issued"));
        let port = ServingCertificate::new(&first.0, &first.1, ca.certificate()).expect("valid key pair");

        let listener = listen::bind("client_address", "127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        let config = listen::tests::config_for(MasterPort::Client, port.clone(), &ca);
        let stop = CancellationToken::new();
        let (mut incoming, accepting) = listen::accept(vec![listener], config, stop.clone());
        let accepting = tokio::spawn(accepting);

        let mut existing = connect(&address, &ca).await;
        let mut server_end = incoming.next().await.expect("accepted").expect("handshake completes");
        assert_eq!(presented_certificate(&existing), certificate_der(&first.1).expect("a certificate"));

        port.replace("no key", &second.1, ca.certificate()).expect_err("invalid key");
        assert_eq!(
            presented_certificate(&connect(&address, &ca).await),
            certificate_der(&first.1).expect("a certificate")
        );
        port.replace(&second.0, &second.1, ca.certificate()).expect("valid key pair");
        assert_eq!(
            presented_certificate(&connect(&address, &ca).await),
            certificate_der(&second.1).expect("a certificate")
        );

        let mut read = [0; 5];
        existing.write_all(b"still").await.expect("connection stays open");
        existing.flush().await.expect("connection stays open");
        server_end.read_exact(&mut read).await.expect("connection stays open");
        assert_eq!(&read, b"still");
        server_end.write_all(b"there").await.expect("connection stays open");
        server_end.flush().await.expect("connection stays open");
        existing.read_exact(&mut read).await.expect("connection stays open");
        assert_eq!(&read, b"there");
        stop.cancel();
        accepting.await.expect("task does not panic");
    }

    #[tokio::test]
    async fn stalled_handshakes_do_not_block_new_clients() {
        let now = SystemClock.now();
        let ca = CertificateAuthority::create("c-1", now).expect("a CA");
        let purpose =
            CertificatePurpose::Serving { name: "m1".to_owned(), names: vec!["127.0.0.1".to_owned()] };
        let (key, certificate) = ca.issue(&purpose, now).expect("issued");
        let port = ServingCertificate::new(&key, &certificate, ca.certificate()).expect("valid key pair");
        let listener = listen::bind("client_address", "127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        let config = listen::tests::config_for(MasterPort::Client, port, &ca);
        let stop = CancellationToken::new();
        let (mut incoming, accepting) = listen::accept(vec![listener], config, stop.clone());
        let accepting = tokio::spawn(accepting);

        let mut stalled = Vec::new();
        for _ in 0..listen::MAX_HANDSHAKES + 10 {
            stalled.push(TcpStream::connect(&address).await.expect("port accepts connections"));
        }
        // Well before the stalled handshakes time out.
        let client = tokio::time::timeout(Duration::from_secs(3), connect(&address, &ca)).await;
        let client = client.expect("client connects in time");
        incoming.next().await.expect("accepted").expect("handshake completes");
        drop((client, stalled));
        stop.cancel();
        accepting.await.expect("task does not panic");
    }
}
