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
use xebec_rpc::bundle_verifier::BundleVerifier;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 256 << 10;

#[derive(Clone)]
pub(super) struct AcmeTransport {
    client: reqwest::Client,
    pub(super) retry_after: Arc<OnceLock<String>>,
}

impl AcmeTransport {
    pub(super) fn new(roots: &[CertificateDer<'static>]) -> Result<Self, Error> {
        let host_roots =
            if roots.is_empty() { rustls_native_certs::load_native_certs().certs } else { Vec::new() };
        let tls = BundleVerifier::new(roots.to_vec(), host_roots).into_config().with_no_client_auth();
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .https_only(true)
            .timeout(REQUEST_TIMEOUT);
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

/// Tenants read the message, and a URL may have a token.
fn describe(error: reqwest::Error) -> Error {
    let cause = xebec_rpc::error::with_causes(&error.without_url());
    Error::Other(
        format!(
            "the leader cannot reach the CA: {cause}: check directory and ca.crt in secret kube-system/acme"
        )
        .into(),
    )
}
