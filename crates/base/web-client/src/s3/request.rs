//! Sends a request, and tells the failures that may pass from those that cannot.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, anyhow};
use bytes::Bytes;
use jiff::Timestamp;
use reqwest::header::{AsHeaderName, CONTENT_LENGTH, DATE, HeaderMap, RETRY_AFTER};
use reqwest::{Method, Response, StatusCode, Url};
use rustls::AlertDescription;
use rusty_s3::S3Action;
use tokio::time::timeout;
use xebec_transport::handshake_failure;

use super::refusal::{NOT_S3, RefusalContext, StorageRefusal};
use super::retry::{AttemptFailure, MAX_SILENCE, RequestAttempts, parse_retry_after};
use super::{S3Bucket, xml};
use crate::http;

const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
/// A page of a list has 1,000 keys of at most 1 KiB.
const MAX_TEXT_BYTES: usize = 16 << 20;

pub(super) struct S3Request<'a> {
    method: Method,
    /// Each attempt is signed anew, since a download may outlast a signature.
    sign: Box<dyn Fn() -> Url + Send + Sync + 'a>,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    /// For how long the server may rightly be silent, while it receives the body or works on it.
    pub(super) work_time: Duration,
}

impl<'a> S3Request<'a> {
    pub(super) fn new<A: S3Action<'a> + Send + Sync + 'a>(action: A) -> Self {
        let method = match A::METHOD {
            rusty_s3::Method::Head => Method::HEAD,
            rusty_s3::Method::Get => Method::GET,
            rusty_s3::Method::Post => Method::POST,
            rusty_s3::Method::Put => Method::PUT,
            rusty_s3::Method::Delete => Method::DELETE,
        };
        let sign = Box::new(move || action.sign(SIGNATURE_LIFETIME));
        Self { method, sign, headers: HeaderMap::new(), body: Bytes::new(), work_time: Duration::ZERO }
    }
}

/// A whole answer that reports success.
pub(super) struct S3Answer {
    pub(super) headers: HeaderMap,
    pub(super) text: String,
}

impl S3Bucket {
    /// Repeats a request until all of its answer has arrived.
    pub(super) async fn exchange(&self, request: S3Request<'_>) -> Result<S3Answer> {
        let mut attempts = RequestAttempts::begin(&self.retries);
        loop {
            match Box::pin(self.exchange_once(&request, attempts.silence_limit())).await {
                Ok(answer) => return Ok(answer),
                Err(failure) => attempts.wait_after(failure, self.has_answered()).await?,
            }
        }
    }

    pub(super) fn has_answered(&self) -> bool {
        self.has_answered.load(Ordering::Relaxed)
    }

    async fn exchange_once(
        &self,
        request: &S3Request<'_>,
        silence_limit: Duration,
    ) -> Result<S3Answer, AttemptFailure> {
        let mut response = self.send_once(request, silence_limit).await?;
        let text = self.read_text(&mut response, silence_limit.max(request.work_time)).await?;
        // S3 sends the status before it begins to join the parts of an upload.
        if text.contains("<Error>") {
            return Err(self.judge_refusal(&response, &text));
        }
        Ok(S3Answer { headers: std::mem::take(response.headers_mut()), text })
    }

    /// Returns once the head of a successful answer has arrived.
    pub(super) async fn send_once(
        &self,
        request: &S3Request<'_>,
        silence_limit: Duration,
    ) -> Result<Response, AttemptFailure> {
        let S3Request { method, sign, headers, body, work_time } = request;
        let mut builder = self.client.request(method.clone(), sign()).headers(headers.clone());
        if [Method::PUT, Method::POST].contains(method) {
            // Servers insist on the length of an empty body too.
            builder = builder.header(CONTENT_LENGTH, body.len()).body(body.clone());
        }
        let time_limit = (silence_limit + *work_time).min(MAX_SILENCE);
        let sent = timeout(time_limit, builder.send()).await.map_err(|_| self.silence())?;
        let mut response = sent.map_err(|error| self.judge_send_error(&error))?;
        // With these, a proxy says that nobody answers at the address.
        if ![StatusCode::BAD_GATEWAY, StatusCode::GATEWAY_TIMEOUT].contains(&response.status()) {
            self.has_answered.store(true, Ordering::Relaxed);
        }
        if response.status().is_success() {
            return Ok(response);
        }
        let text = self.read_text(&mut response, silence_limit).await?;
        Err(self.judge_refusal(&response, &text))
    }

    pub(super) async fn next_chunk(
        &self,
        response: &mut Response,
        silence_limit: Duration,
    ) -> Result<Option<Bytes>, AttemptFailure> {
        let chunk = timeout(silence_limit, response.chunk()).await.map_err(|_| self.silence())?;
        chunk.map_err(|_| self.broken_answer())
    }

    async fn read_text(
        &self,
        response: &mut Response,
        silence_limit: Duration,
    ) -> Result<String, AttemptFailure> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.next_chunk(response, silence_limit).await? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > MAX_TEXT_BYTES {
                return Err(AttemptFailure::Final(anyhow!(NOT_S3)));
            }
        }
        let text = String::from_utf8_lossy(&bytes);
        if xml::is_cut_off(&text) { Err(self.broken_answer()) } else { Ok(text.into_owned()) }
    }

    fn judge_refusal(&self, response: &Response, text: &str) -> AttemptFailure {
        let headers = response.headers();
        let context = RefusalContext {
            own_region: self.address.region(),
            bucket_region: header_text(headers, "x-amz-bucket-region"),
            has_session_token: self.credentials.token().is_some(),
        };
        let refusal = StorageRefusal::new(response.status(), text, &context);
        if !refusal.is_temporary() {
            return AttemptFailure::Final(refusal.into());
        }
        let retry_after = header_text(headers, RETRY_AFTER)
            .and_then(|value| parse_retry_after(value, header_text(headers, DATE), Timestamp::now()));
        AttemptFailure::Busy { cause: refusal.cause, retry_after: retry_after.unwrap_or_default() }
    }

    fn judge_send_error(&self, error: &reqwest::Error) -> AttemptFailure {
        let server = self.server();
        let broken =
            || AttemptFailure::Broken(format!("cannot reach {server}: {}", http::without_wrappers(error)));
        let why = match http::find_tls_error(error) {
            // After the handshake, an error of TLS is damage on the way.
            Some(_) if !error.is_connect() => return broken(),
            None | Some(rustls::Error::AlertReceived(AlertDescription::InternalError)) => return broken(),
            Some(rustls::Error::InvalidMessage(_)) => {
                "it does not speak TLS: check the port and the scheme of AWS_ENDPOINT_URL".to_owned()
            }
            Some(tls) => handshake_failure::describe(tls, "the host's trusted roots or SSL_CERT_FILE"),
        };
        AttemptFailure::Final(anyhow!("cannot connect to {server}: {why}"))
    }

    pub(super) fn broken_answer(&self) -> AttemptFailure {
        AttemptFailure::Broken(format!("the answer of {} breaks off", self.server()))
    }

    fn silence(&self) -> AttemptFailure {
        AttemptFailure::Silent(format!("{} does not answer", self.server()))
    }

    fn server(&self) -> &str {
        self.address.base_url().authority()
    }
}

pub(super) fn header_text(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}
