//! TLS: certificates by name, certificate changes under open connections, and HTTP/2.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::{IngressSources, IngressTable, build_ingress_table};
use xebec_json::json;
use xebec_user_certificates::fake;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{RawClient, TestIngress, certificate, object, table};
use crate::guard::HEAD_TIMEOUT;

/// A table with an endpoint and the Secret `site` for `a.com`.
fn tls_table(endpoint: std::net::SocketAddr) -> IngressTable {
    let mut tls_table = table(&[("a.com", &[endpoint])]);
    let ingress = object(&json!({"metadata": {"namespace": "default", "name": "tls"},
        "spec": {"ingressClassName": "xebec", "tls": [{"hosts": ["a.com"], "secretName": "site"}]}}));
    let secrets = [("default".to_owned(), "site".to_owned())];
    let sources = IngressSources {
        ingresses: &[ingress],
        classes: &[],
        services: &Default::default(),
        secrets: &secrets,
        owners: &Default::default(),
    };
    tls_table.certificates = build_ingress_table::<Arc<Object>>(&sources).certificates;
    tls_table
}

fn secret(version: &str, certificate: &str, key: &str) -> Arc<Object> {
    object(&json!({"metadata": {"namespace": "default", "name": "site", "resourceVersion": version},
        "data": {"tls.crt": STANDARD.encode(certificate), "tls.key": STANDARD.encode(key)}}))
}

/// Performs a handshake for `a.com` that trusts one certificate.
async fn handshake(
    ingress: &TestIngress,
    trusted: &rustls::pki_types::CertificateDer<'static>,
    alpn: &[u8],
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.clone()).expect("a certificate");
    let provider = Arc::new(xebec_user_certificates::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions");
    let mut config = config.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![alpn.to_vec()];
    let stream = TcpStream::connect(ingress.https).await?;
    TlsConnector::from(Arc::new(config)).connect(ServerName::try_from("a.com").expect("a name"), stream).await
}

#[tokio::test]
async fn a_new_certificate_applies_to_new_handshakes_only() {
    let a = TestEndpoint::Echo("a").run().await;
    let mut ingress = TestIngress::start(table(&[]));
    let (first_pem, first_key, first) = certificate("a.com");
    let (second_pem, second_key, second) = certificate("a.com");
    handshake(&ingress, &first, b"http/1.1").await.expect_err("the default certificate is not trusted");
    ingress.server.set_table(tls_table(a.address), |_| Some(secret("1", &first_pem, &first_key)));
    let mut client = RawClient(handshake(&ingress, &first, b"http/1.1").await.expect("trusted"));
    assert!(client.get("a.com", "/").await.body.contains("x-forwarded-proto: https"));
    ingress.server.set_table(tls_table(a.address), |_| Some(secret("2", &second_pem, &second_key)));
    handshake(&ingress, &first, b"http/1.1").await.expect_err("the old certificate is no longer served");
    assert_eq!(
        RawClient(handshake(&ingress, &second, b"http/1.1").await.expect("trusted"))
            .get("a.com", "/")
            .await
            .status,
        200
    );
    assert_eq!(client.get("a.com", "/").await.status, 200, "the open connection is not affected");
}

async fn over_http2<S>(stream: S, scheme: &str) -> (u16, String)
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + Send + 'static,
{
    let (mut send, connection) = h2::client::handshake(stream).await.expect("HTTP/2");
    let connection = tokio::spawn(connection);
    let request = http::Request::get(format!("{scheme}://a.com/two")).body(()).expect("a request");
    let response = send.send_request(request, true).expect("sent").0.await.expect("answered");
    let status = response.status().as_u16();
    let mut body = response.into_body();
    let mut bytes = Vec::new();
    while let Some(data) = body.data().await {
        bytes.extend_from_slice(&data.expect("data"));
    }
    connection.abort();
    (status, String::from_utf8(bytes).expect("text"))
}

#[tokio::test]
async fn http2_works_with_and_without_tls() {
    let a = TestEndpoint::Echo("a").run().await;
    let mut ingress = TestIngress::start(table(&[]));
    let (pem, key, trusted) = certificate("a.com");
    ingress.server.set_table(tls_table(a.address), |_| Some(secret("1", &pem, &key)));
    let stream = handshake(&ingress, &trusted, b"h2").await.expect("trusted");
    assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
    let (status, body) = over_http2(stream, "https").await;
    assert!(
        status == 200 && body.contains("get /two http/1.1") && body.contains("host: a.com"),
        "{status} {body}"
    );
    let (status, body) =
        over_http2(TcpStream::connect(ingress.http).await.expect("the server is listening"), "http").await;
    assert!(status == 200 && body.contains("x-forwarded-proto: http\n"), "{status} {body}");
    ingress.server.stop().await;
    assert!(ingress.log.text().contains("\"GET https://a.com/two HTTP/2.0\" 200 "), "{}", ingress.log.text());
}

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn a_client_that_negotiates_http2_must_use_it() {
    let a = TestEndpoint::Echo("a").run().await;
    let mut ingress = TestIngress::start(table(&[]));
    let (pem, key, trusted) = certificate("a.com");
    ingress.server.set_table(tls_table(a.address), |_| Some(secret("1", &pem, &key)));
    let mut silent = RawClient(handshake(&ingress, &trusted, b"h2").await.expect("trusted"));
    let received = tokio::time::timeout(2 * HEAD_TIMEOUT, silent.rest()).await;
    assert_eq!(received.expect("the connection is closed"), "");
    let mut other = RawClient(handshake(&ingress, &trusted, b"h2").await.expect("trusted"));
    other.send("GET / HTTP/1.1\r\nHost: a.com\r\n\r\n").await;
    let received = other.rest().await;
    assert!(
        received.starts_with("HTTP/1.1 400 ")
            && received.ends_with("HTTP/1 request on a connection that negotiated HTTP/2\n"),
        "{received}"
    );
}

#[tokio::test]
async fn openssl_connects_to_p521_keys_and_version_1_certificates() {
    let mut ingress = TestIngress::start(table(&[]));
    for (index, sample) in [fake::P521, fake::P521_ISSUER, fake::VERSION_1].iter().enumerate() {
        let secret = secret(&index.to_string(), sample.pem, sample.pem);
        ingress.server.set_table(tls_table(ingress.http), |_| Some(Arc::clone(&secret)));
        for version in ["-tls1_2", "-tls1_3"] {
            let mut openssl = tokio::process::Command::new("openssl");
            openssl.args([
                "s_client",
                version,
                "-servername",
                "a.com",
                "-connect",
                &ingress.https.to_string(),
            ]);
            let output = openssl.stdin(std::process::Stdio::null()).output().await.expect("openssl runs");
            let (certificate, _) = sample.pem.split_once("-----END").expect("a certificate");
            let is_served = String::from_utf8_lossy(&output.stdout).contains(certificate);
            assert!(output.status.success() && is_served, "sample {index} with {version}: {output:?}");
        }
    }
}
