//! Handshakes with `openssl s_server`, which serves whatever users create.

use std::process::Stdio;

use expect_test::expect;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio_rustls::TlsConnector;
use xebec_user_certificates::fake::{self, SampleCertificate};

use super::*;
use crate::handshake_failure::describe_io;
use crate::tls::client_identity;

fn certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    vec![CertificateDer::from_pem_slice(pem.as_bytes()).expect("a certificate")]
}

fn trusting(pem: &str) -> ClientConfig {
    BundleVerifier::new(certificates(pem), Vec::new()).into_config().with_no_client_auth()
}

/// Connects to `name` at a server with this certificate and these options. Returns the failure, or `ok`.
async fn handshake(server: SampleCertificate, options: &[&str], client: ClientConfig, name: &str) -> String {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, server.pem).expect("written");
    let mut openssl = Command::new("openssl")
        .args(["s_server", "-accept", "127.0.0.1:0", "-www", "-cipher", "DEFAULT@SECLEVEL=0", "-cert"])
        .arg(file.path())
        .args(options)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .expect("openssl is installed");
    let mut lines = BufReader::new(openssl.stdout.take().expect("piped")).lines();
    let stream = loop {
        let line = lines.next_line().await.expect("readable").expect("the server listens");
        if let Some(address) = line.strip_prefix("ACCEPT ") {
            break TcpStream::connect(address).await.expect("connected");
        }
    };
    let name = ServerName::try_from(name.to_owned()).expect("a name");
    let connected = TlsConnector::from(Arc::new(client)).connect(name, stream).await;
    connected.map_or_else(|error| describe_io(&error, "caBundle"), |_| "ok".to_owned())
}

#[tokio::test]
async fn what_go_verifies_is_accepted() {
    for (index, server) in
        [fake::P521, fake::P521_ISSUER, fake::SELF_SIGNED, fake::RSA_8192].iter().enumerate()
    {
        for version in ["-tls1_2", "-tls1_3"] {
            let outcome = handshake(*server, &[version], trusting(server.issuer), "a.test").await;
            assert_eq!(outcome, "ok", "server {index} with {version}");
        }
    }
    for (server, options) in [
        (fake::P521, ["-tls1_3", "-groups", "P-521"]),
        (fake::P521, ["-tls1_2", "-sigalgs", "ECDSA+SHA256"]),
        (fake::SELF_SIGNED, ["-tls1_2", "-sigalgs", "ECDSA+SHA512"]),
    ] {
        assert_eq!(handshake(server, &options, trusting(server.issuer), "a.test").await, "ok", "{options:?}");
    }
    let of_host = BundleVerifier::new(Vec::new(), certificates(fake::SELF_SIGNED.pem));
    let client = of_host.into_config().with_no_client_auth();
    assert_eq!(handshake(fake::SELF_SIGNED, &[], client, "a.test").await, "ok");
}

#[tokio::test]
async fn without_verification_every_format_is_accepted() {
    for (index, server) in [fake::VERSION_1, fake::RSA_1024, fake::P521, fake::SHA1].iter().enumerate() {
        for version in ["-tls1_2", "-tls1_3"] {
            let client = BundleVerifier::insecure().into_config().with_no_client_auth();
            assert_eq!(handshake(*server, &[version], client, "b.test").await, "ok", "{index} {version}");
        }
    }
}

#[tokio::test]
async fn a_client_certificate_may_be_version_1_or_p521() {
    let ca = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&ca, fake::P521.issuer).expect("written");
    // In TLS 1.2 the handshake includes the server's verdict.
    let options =
        ["-tls1_2", "-verify_return_error", "-Verify", "1", "-CAfile", ca.path().to_str().expect("text")];
    for identity in [fake::VERSION_1, fake::P521] {
        let key = PrivateKeyDer::from_pem_slice(identity.pem.as_bytes()).expect("a key");
        let identity = client_identity(certificates(identity.pem), key).expect("a usable pair");
        let client = BundleVerifier::insecure().into_config().with_client_cert_resolver(identity);
        assert_eq!(handshake(fake::P521, &options, client, "a.test").await, "ok");
    }
    assert_ne!(handshake(fake::P521, &options, trusting(fake::P521.issuer), "a.test").await, "ok");
}

#[tokio::test]
async fn each_refusal_has_its_cure() {
    let mut outcomes = Vec::new();
    for server in [
        fake::VERSION_1,
        fake::WITHOUT_NAMES,
        fake::SHA1,
        fake::MARKED_AS_CA,
        fake::RSA_1024,
        fake::SECP256K1,
    ] {
        outcomes.push(handshake(server, &[], trusting(server.issuer), "a.test").await);
    }
    let other_ca = || trusting(fake::P521.issuer);
    outcomes.push(handshake(fake::SELF_SIGNED, &[], other_ca(), "a.test").await);
    outcomes.push(handshake(fake::P521_ISSUER, &[], other_ca(), "a.test").await);
    outcomes.push(handshake(fake::SELF_SIGNED, &[], trusting(fake::SELF_SIGNED.pem), "b.test").await);
    outcomes.push(handshake(fake::VERSION_1, &["-tls1_1"], other_ca(), "a.test").await);
    expect![[r#"
        invalid peer certificate: it is X.509 version 1, which cannot name a host: issue it again with a subjectAltName
        invalid peer certificate: it has no subjectAltName, and a Common Name does not count: issue it again with one
        invalid peer certificate: its chain is signed with SHA-1 or MD5: sign it again with SHA-256
        invalid peer certificate: it is marked as a CA: issue it again with basicConstraints=CA:FALSE
        invalid peer certificate: its chain has an RSA key of 1024 bits: use ECDSA P-256, or RSA of 2048 to 8192 bits
        the server refused the handshake: give it an RSA, ECDSA (P-256, P-384, P-521) or Ed25519 key, enable ECDHE with AES-GCM, and check whether it wants a client certificate
        invalid peer certificate: it is self-signed: put it into caBundle
        invalid peer certificate: it is signed by an unknown authority: put its CA into caBundle, and let the server send its intermediate certificates
        invalid peer certificate: it is not valid for b.test: add that name to its subjectAltName
        received fatal alert: ProtocolVersion: enable TLS 1.2 or 1.3 on the server"#]].assert_eq(&outcomes.join("\n"));
}
