//! Servers with a certificate as `openssl req -x509` makes it: self-signed, and marked as a CA.

use std::sync::Arc;

use expect_test::expect;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rusty_s3::Credentials;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::scripted_server::{ScriptedServer, answer, open_bucket};

async fn connect(name: &str, years: [i32; 2], is_trusted: bool) -> String {
    let key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::new([name.to_owned()]).expect("a name");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    [params.not_before, params.not_after] = years.map(|year| date_time_ymd(year, 1, 1));
    let certificate = params.self_signed(&key).expect("signed").der().clone();
    let config = ServerConfig::builder_with_provider(xebec_transport::tls::provider())
        .with_safe_default_protocol_versions()
        .expect("supported")
        .with_no_client_auth()
        .with_single_cert(vec![certificate.clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into())
        .expect("a certificate with its key");
    let server =
        ScriptedServer::listen(Arc::new(|_, _| answer(204, "", "")), Some(Arc::new(config).into())).await;
    let roots = Vec::from_iter(is_trusted.then_some(certificate));
    let url = format!("https://127.0.0.1:{}", server.port);
    match open_bucket(&url, Credentials::new("key", "secret"), roots).remove("k").await {
        Ok(()) => "accepted\n".to_owned(),
        Err(error) => server.describe(&error) + "\n",
    }
}

#[tokio::test]
async fn a_certificate_among_the_roots_is_accepted_with_its_names_and_dates() {
    let mut outcomes = String::new();
    for (name, years, is_trusted) in [
        ("127.0.0.1", [2000, 3000], true),
        ("127.0.0.1", [2000, 3000], false),
        ("other.test", [2000, 3000], true),
        ("127.0.0.1", [2000, 2001], true),
        ("127.0.0.1", [2999, 3000], true),
    ] {
        outcomes += &connect(name, years, is_trusted).await;
    }
    expect![[r#"
        accepted
        cannot connect to 127.0.0.1:PORT: invalid peer certificate: it is self-signed: put it into the host's trusted roots or SSL_CERT_FILE
        cannot connect to 127.0.0.1:PORT: invalid peer certificate: it is not valid for 127.0.0.1: add that name to its subjectAltName
        cannot connect to 127.0.0.1:PORT: invalid peer certificate: it has expired: renew it
        cannot connect to 127.0.0.1:PORT: invalid peer certificate: it is not valid yet: check the clocks
    "#]].assert_eq(&outcomes);
}

#[tokio::test]
async fn a_server_without_tls_is_named() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("https://{}", listener.local_addr().expect("an address"));
    let bucket = open_bucket(&url, Credentials::new("key", "secret"), Vec::new());
    let serve = async {
        let (mut stream, _) = listener.accept().await.expect("a client");
        stream.read_u8().await.expect("a hello");
        stream.write_all(&answer(400, "", "")).await.expect("sent");
        stream
    };
    let (_open, outcome) = tokio::join!(serve, bucket.remove("k"));
    let error = outcome.expect_err("refused").to_string();
    assert!(
        error.ends_with("it does not speak TLS: check the port and the scheme of AWS_ENDPOINT_URL"),
        "{error}"
    );
}
