//! Authorized requests to one repository. A token lives only as long as its pull, so one pod never
//! benefits from another's credentials.

use reqwest::header::{ACCEPT, AUTHORIZATION, HeaderValue, RANGE};
use reqwest::{Method, Request, Response, StatusCode};
use tokio::sync::Mutex;

use super::auth::answer_challenge;
use super::http_client::{header, read_document, require_success};
use super::retry::RequestFailure;
use super::{Credentials, HttpClient};
use crate::image::{Digest, PullError};

const ACCEPTED_TYPES: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.docker.distribution.manifest.v2+json, */*";

pub(in crate::image) struct Repository<'a> {
    pub(super) http: &'a HttpClient,
    credentials: Option<&'a Credentials>,
    /// Locked during a renewal, so that parallel downloads fetch one token.
    authorization: Mutex<Option<HeaderValue>>,
}

impl<'a> Repository<'a> {
    pub(in crate::image) fn new(http: &'a HttpClient, credentials: Option<&'a Credentials>) -> Self {
        Repository { http, credentials, authorization: Mutex::default() }
    }

    /// The digest behind a tag or digest, if the server answers a HEAD request with it. Such a
    /// request does not count against Docker Hub's rate limit.
    pub(in crate::image) async fn peek_digest(&self, reference: &str) -> Option<Digest> {
        let response = self.request(Method::HEAD, &format!("manifests/{reference}"), 0).await.ok()?;
        header(&response, "docker-content-digest")?.parse().ok()
    }

    /// Fetches a manifest or index. Verifies it if `reference` is a digest.
    pub(in crate::image) async fn manifest(&self, reference: &str) -> Result<Vec<u8>, PullError> {
        self.document(&format!("manifests/{reference}"), reference.parse().ok().as_ref()).await
    }

    /// Fetches and verifies an image's config.
    pub(in crate::image) async fn config(&self, digest: &Digest) -> Result<Vec<u8>, PullError> {
        self.document(&format!("blobs/{digest}"), Some(digest)).await
    }

    async fn document(&self, resource: &str, expected: Option<&Digest>) -> Result<Vec<u8>, PullError> {
        let mut retries = 0;
        let document = loop {
            let attempt = async { read_document(self.request(Method::GET, resource, 0).await?).await };
            match attempt.await {
                Ok(document) => break document,
                Err(failure) => self.http.retry.back_off(&mut retries, failure).await?,
            }
        };
        if expected.is_some_and(|expected| *expected != Digest::from_bytes(&document)) {
            return Err(PullError::corrupt(resource, "the content does not match its digest"));
        }
        Ok(document)
    }

    /// Requests a resource from a byte offset. Authenticates if the server asks for it, which it
    /// does again when a token expires.
    pub(super) async fn request(
        &self,
        method: Method,
        resource: &str,
        offset: u64,
    ) -> Result<Response, RequestFailure> {
        let endpoint = &self.http.endpoint;
        let send = |authorization: Option<HeaderValue>| {
            let mut request = Request::new(method.clone(), endpoint.url(resource));
            let headers = request.headers_mut();
            headers.insert(ACCEPT, HeaderValue::from_static(ACCEPTED_TYPES));
            headers.extend(authorization.map(|value| (AUTHORIZATION, value)));
            if offset > 0 {
                headers.insert(RANGE, format!("bytes={offset}-").try_into().expect("the range is ASCII"));
            }
            self.http.send(request)
        };
        let authorization = self.authorization.lock().await.clone();
        let mut response = send(authorization.clone()).await?;
        if response.status() == StatusCode::UNAUTHORIZED
            // The target of a redirect must not choose where the credentials go.
            && response.url().origin() == endpoint.api_root.origin()
            && let Some(renewed) = self.renew(authorization, &response).await?
        {
            response = send(Some(renewed)).await?;
        }
        require_success(response, &format!("{}/{resource}", endpoint.repository)).await
    }

    async fn renew(
        &self,
        rejected: Option<HeaderValue>,
        challenge: &Response,
    ) -> Result<Option<HeaderValue>, RequestFailure> {
        let mut authorization = self.authorization.lock().await;
        if *authorization == rejected {
            *authorization = answer_challenge(self.http, challenge.headers(), self.credentials).await?;
        }
        Ok(authorization.clone())
    }
}
