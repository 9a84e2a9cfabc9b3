//! HTTP for one endpoint: proxies, timeouts, redirects and bounded bodies.
//!
//! reqwest reads `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. The client speaks HTTP/1.1, so that
//! each layer has its own connection and congestion window.

#![allow(clippy::disallowed_methods, reason = "the answers of registries are not in the schema")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use reqwest::header::{AUTHORIZATION, AsHeaderName, LOCATION, RETRY_AFTER};
use reqwest::{Request, Response, redirect};
use xebec_json::Value;

use super::config::TlsConfig;
use super::endpoint::server_address;
use super::retry::{RequestFailure, is_plain_http};
use super::{Endpoint, RetryPolicy, tls};
use crate::blocking::run_blocking;
use crate::image::go_json::JsonShape::{self, List, Struct, Text};
use crate::image::go_json::{self, DocumentSource};
use crate::image::{PullError, PullErrorKind};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_REDIRECTS: usize = 10;
/// The maximum size of an answer with a token or an error.
pub(super) const MAX_ANSWER_BYTES: usize = 1 << 20;
const ERROR_ANSWER: JsonShape = Struct(&[("errors", List(&Struct(&[("message", Text)])))]);

pub(in crate::image) struct HttpClient {
    client: reqwest::Client,
    pub(super) endpoint: Endpoint,
    pub(super) retry: RetryPolicy,
    was_reachable: AtomicBool,
}

impl HttpClient {
    pub(in crate::image) async fn new(mut endpoint: Endpoint, retry: RetryPolicy) -> Result<Self, PullError> {
        let tls = endpoint.tls.clone();
        let tls = run_blocking(move || Ok(tls::client_config(&tls))).await?;
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(
                tls.map_err(|error| PullError::new(PullErrorKind::Certificate, error))?,
            )
            .user_agent(concat!("xebec/", env!("CARGO_PKG_VERSION")))
            .redirect(redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(retry.stall_timeout);
        let builder = if endpoint.is_loopback() { builder.no_proxy() } else { builder };
        let client = builder
            .build()
            .map_err(|error| RequestFailure::from_transport(&endpoint.api_root, error).error)?;
        // As in Docker and containerd, a registry on this host needs no settings for plain HTTP.
        if endpoint.is_loopback()
            && endpoint.api_root.scheme() == "https"
            && endpoint.tls == TlsConfig::default()
            && client.head(endpoint.api_root.clone()).send().await.is_err_and(|error| is_plain_http(&error))
        {
            endpoint.api_root.set_scheme("http").expect("an HTTPS URL is valid with HTTP, too");
        }
        Ok(HttpClient { client, endpoint, retry, was_reachable: AtomicBool::new(false) })
    }

    /// Sends a request and follows redirects. Credentials stay with the first origin: the header is
    /// dropped on leaving it, and a request with a body is not redirected.
    pub(super) async fn send(&self, mut request: Request) -> Result<Response, RequestFailure> {
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send_once(&request).await?;
            if !response.status().is_redirection() || request.body().is_some() {
                return Ok(response);
            }
            let target = header(&response, LOCATION).and_then(|location| request.url().join(location).ok());
            let Some(target) = target else { return Ok(response) };
            if target.origin() != request.url().origin() {
                request.headers_mut().remove(AUTHORIZATION);
            }
            *request.url_mut() = target;
        }
        let message = format!("{} redirects more than {MAX_REDIRECTS} times", server_address(request.url()));
        Err(RequestFailure::permanent(PullErrorKind::Network, message))
    }

    async fn send_once(&self, request: &Request) -> Result<Response, RequestFailure> {
        let result = self.client.execute(request.try_clone().expect("no request streams its body")).await;
        let was_reachable = self.was_reachable.fetch_or(result.is_ok(), Ordering::Relaxed);
        result.map_err(|error| {
            // A mirror that is down must not delay every pull by a round of retries.
            let is_down = !was_reachable && (error.is_connect() || error.is_timeout());
            let failure = RequestFailure::from_transport(request.url(), error);
            if is_down { RequestFailure { retry_after: None, ..failure } } else { failure }
        })
    }
}

pub(super) fn header(response: &Response, name: impl AsHeaderName) -> Option<&str> {
    response.headers().get(name)?.to_str().ok()
}

pub(super) async fn next_chunk(response: &mut Response) -> Result<Option<bytes::Bytes>, RequestFailure> {
    response.chunk().await.map_err(|error| RequestFailure::from_transport(response.url(), error))
}

pub(super) async fn read_document(
    mut response: Response,
    max_bytes: usize,
) -> Result<Vec<u8>, RequestFailure> {
    let mut document = Vec::new();
    while let Some(chunk) = next_chunk(&mut response).await? {
        if document.len() + chunk.len() > max_bytes {
            let server = server_address(response.url());
            let message = format!("{server} sent a document of more than {} MiB", max_bytes >> 20);
            return Err(RequestFailure::permanent(PullErrorKind::Corrupt, message));
        }
        document.extend_from_slice(&chunk);
    }
    Ok(document)
}

/// Turns an error status into a failure. Of the body, only a registry's error message is quoted:
/// whoever names an image must not be able to read other servers in the node's network.
pub(super) async fn require_success(response: Response, subject: &str) -> Result<Response, RequestFailure> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let retry_after_secs = header(&response, RETRY_AFTER).and_then(|text| text.parse().ok()).unwrap_or(0);
    let mut message = format!("{} answered {status} for {subject}", server_address(response.url()));
    let body = read_document(response, MAX_ANSWER_BYTES).await.unwrap_or_default();
    let body: Value = go_json::parse(&body, &ERROR_ANSWER, DocumentSource::Outside).unwrap_or_default();
    if let Some(detail) = body["errors"][0]["message"].as_str().filter(|detail| !detail.is_empty()) {
        message = format!("{message}: {:.200}", detail.replace(char::is_control, " "));
    }
    Err(RequestFailure::from_status(status, Duration::from_secs(retry_after_secs), message))
}
