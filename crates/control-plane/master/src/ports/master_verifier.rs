//! Admits only masters in a TLS handshake. Other holders of a certificate of the cluster's CA, such as
//! nodes, are refused before a connection exists.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error};

use crate::pki::MASTERS_GROUP;

/// Accepts a certificate that the inner verifier accepts and that belongs to a master.
#[derive(Debug)]
pub(crate) struct MasterVerifier(pub(crate) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for MasterVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.0.verify_client_cert(end_entity, intermediates, now)?;
        let user = xebec_apiserver::authentication::certificate(end_entity).ok();
        if user.as_ref().is_some_and(|user| user.is_in(MASTERS_GROUP)) {
            return Ok(verified);
        }
        tracing::warn!(user = user.map(|user| user.name), "refused on the peers' port: not a master");
        Err(CertificateError::ApplicationVerificationFailure.into())
    }

    xebec_transport::signature_methods!();
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;
    use rustls::pki_types::ServerName;
    use rustls::{ClientConfig, RootCertStore};
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpStream;
    use tokio_rustls::TlsConnector;
    use tokio_util::sync::CancellationToken;
    use xebec_apiserver::clock::{Clock as _, SystemClock};
    use xebec_transport::tls;

    use crate::pki::{
        CertificateAuthority, CertificatePurpose, MasterPort, ServingCertificate, certificate_der,
    };
    use crate::ports::listen;

    #[tokio::test]
    async fn node_certificate_is_refused_on_the_peer_port() {
        let now = SystemClock.now();
        let ca = CertificateAuthority::create("c-1", now).expect("a CA");
        let ca_der = certificate_der(ca.certificate()).expect("a CA");
        let issue = |purpose| {
            let (key, certificate) = ca.issue(&purpose, now).expect("issued");
            ServingCertificate::new(&key, &certificate, ca.certificate()).expect("valid key pair")
        };
        let master =
            issue(CertificatePurpose::Peer { name: "m1".to_owned(), names: vec!["127.0.0.1".to_owned()] });
        let node = issue(CertificatePurpose::Client {
            name: "system:node:n1".to_owned(),
            groups: vec!["system:nodes".to_owned()],
        });
        let listener = listen::bind("peer_address", "127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound");
        let config = listen::tests::config_for(MasterPort::Peer, master.clone(), &ca);
        let stop = CancellationToken::new();
        let (mut incoming, accepting) = listen::accept(vec![listener], config, stop.clone());
        let accepting = tokio::spawn(accepting);

        // In TLS 1.3 a client learns of a refusal only after its side of the handshake is complete.
        let connect = async |certificate| {
            let mut roots = RootCertStore::empty();
            roots.add(ca_der.clone().into()).expect("a CA");
            let config = ClientConfig::builder_with_provider(tls::provider())
                .with_protocol_versions(&[&rustls::version::TLS13])
                .expect("TLS 1.3")
                .with_root_certificates(roots)
                .with_client_cert_resolver(certificate);
            let tcp = TcpStream::connect(address).await.expect("port accepts connections");
            let name = ServerName::try_from("127.0.0.1").expect("an address");
            TlsConnector::from(std::sync::Arc::new(config))
                .connect(name, tcp)
                .await
                .expect("handshake completes")
        };
        let refused = connect(node).await.read_u8().await.expect_err("not a master").to_string();
        assert!(refused.contains("AccessDenied"), "{refused}");
        let _peer = connect(master).await;
        let accepted = incoming.next().await.expect("accepted").expect("handshake completes");
        let presented = accepted.get_ref().1.peer_certificates().expect("a certificate")[0].clone();
        let user = xebec_apiserver::authentication::certificate(&presented).expect("a user");
        assert_eq!(user.name, "m1", "the master is the first accepted client");
        stop.cancel();
        accepting.await.expect("task does not panic");
    }
}
