//! HTTPS for `instant_acme`, with bounds on time and size. It also notes `Retry-After`, which that library drops
//! from an error.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::header::RETRY_AFTER;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use rustls::pki_types::CertificateDer;
use xebec_transport::bundle_verifier::BundleVerifier;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const MAX_RESPONSE_BYTES: usize = 256 << 10;

#[derive(Clone)]
pub(super) struct AcmeTransport {
    client: reqwest::Client,
    pub(super) retry_after: Arc<OnceLock<String>>,
}

impl AcmeTransport {
    pub(super) fn new(roots: &[CertificateDer<'static>]) -> Result<Self, Error> {
        let builder = client_builder(roots).https_only(true);
        Ok(Self { client: builder.build().map_err(describe)?, retry_after: Arc::default() })
    }

    async fn send(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
        let (head, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let request = Request::from_parts(head, body.to_bytes()).try_into().map_err(describe)?;
        let response = Response::from(self.client.execute(request).await.map_err(describe)?);
        if matches!(response.status(), StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE)
            && let Some(text) = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok())
        {
            self.retry_after.get_or_init(|| text.to_owned());
        }
        Ok(response.map(|body| Limited::new(body, MAX_RESPONSE_BYTES)).into())
    }
}

impl HttpClient for AcmeTransport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        Box::pin(self.clone().send(request))
    }
}

/// A client that trusts `roots`, or without any, the host's.
pub(super) fn client_builder(roots: &[CertificateDer<'static>]) -> reqwest::ClientBuilder {
    let host_roots =
        if roots.is_empty() { rustls_native_certs::load_native_certs().certs } else { Vec::new() };
    let tls = BundleVerifier::new(roots.to_vec(), host_roots).into_config().with_no_client_auth();
    reqwest::Client::builder().tls_backend_preconfigured(tls).timeout(REQUEST_TIMEOUT)
}

/// Tenants read the message, and a URL may have a token.
fn describe(error: reqwest::Error) -> Error {
    let cause = xebec_transport::error::with_causes(&error.without_url());
    Error::Other(
        format!(
            "the leader cannot reach the CA: {cause}: check directory and ca.crt in secret kube-system/acme"
        )
        .into(),
    )
}

#[cfg(test)]
mod tests {
    use instant_acme::{Account, NewAccount};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    /// A CA that has a directory and nonces, and answers every POST with 429.
    async fn serve_busy_ca(listener: TcpListener, tls: TlsAcceptor, url: String) -> std::io::Result<()> {
        let directory = format!(r#"{{"newNonce": "{url}", "newAccount": "{url}", "newOrder": "{url}"}}"#);
        let problem = r#"{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "slow down"}"#;
        loop {
            let mut stream = tls.accept(listener.accept().await?.0).await?;
            let (status, wait, body) = match stream.read_u8().await? {
                b'G' => (200, 1, directory.as_str()),
                b'H' => (200, 1, ""),
                _ => (429, 7200, problem),
            };
            let fields = format!("Replay-Nonce: n\r\nRetry-After: {wait}\r\nContent-Length: {}", body.len());
            let response = format!("HTTP/1.1 {status} -\r\nConnection: close\r\n{fields}\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await?;
            // Closing with unread data would reset the connection.
            let _ = stream.read_to_end(&mut Vec::new()).await;
        }
    }

    #[tokio::test]
    async fn a_rate_limit_gives_its_reason_and_its_wait() {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let chain = vec![identity.cert.der().clone()];
        let transport = AcmeTransport::new(&chain).expect("a client");
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let builder = ServerConfig::builder_with_provider(xebec_transport::tls::provider());
        let builder = builder.with_safe_default_protocol_versions().expect("supported");
        let config = builder.with_no_client_auth().with_single_cert(chain, key).expect("TLS");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("https://{}/", listener.local_addr().expect("bound"));
        tokio::spawn(serve_busy_ca(listener, Arc::new(config).into(), url.clone()));

        let new = NewAccount { contact: &[], terms_of_service_agreed: true, only_return_existing: false };
        let outcome = Account::builder_with_http(Box::new(transport.clone())).create(&new, url, None).await;
        let error = outcome.map(drop).expect_err("it is refused").to_string();
        assert!(error.contains("slow down"), "{error}");
        assert_eq!(transport.retry_after.get().map(String::as_str), Some("7200"));
    }
}
