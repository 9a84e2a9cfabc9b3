//! Authorized requests to one repository. A token lives only as long as its pull, so one pod never
//! benefits from another's credentials.
//!
//! Credentials answer only the challenges of the endpoint itself. A host that it redirects to gets an anonymous
//! token, so that host cannot choose where the credentials go.

use reqwest::header::{ACCEPT, AUTHORIZATION, HeaderValue, RANGE};
use reqwest::{Method, Request, Response, StatusCode};
use tokio::sync::Mutex;
use url::{Origin, Url};

use super::auth::answer_challenge;
use super::http_client::{header, read_document, require_success};
use super::retry::RequestFailure;
use super::{Credentials, HttpClient};
use crate::image::{Digest, PullError};

const ACCEPTED_TYPES: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.docker.distribution.manifest.v2+json, */*";

/// The maximum size of a manifest or a config. Registries accept manifests of 4 MiB.
const MAX_DOCUMENT_BYTES: usize = 8 << 20;
/// The challenges that one request answers, from all hosts on its way.
const MAX_CHALLENGES: usize = 8;

/// The `Authorization` header for a host.
type HostAuthorization = Option<(Origin, HeaderValue)>;

pub(in crate::image) struct Repository<'a> {
    pub(super) http: &'a HttpClient,
    credentials: Option<&'a Credentials>,
    /// Locked during a renewal, so that parallel downloads fetch one token.
    authorization: Mutex<HostAuthorization>,
    /// The same for the latest other host that asked for a token.
    redirect_authorization: Mutex<HostAuthorization>,
}

impl<'a> Repository<'a> {
    pub(in crate::image) fn new(http: &'a HttpClient, credentials: Option<&'a Credentials>) -> Self {
        Repository {
            http,
            credentials,
            authorization: Mutex::default(),
            redirect_authorization: Mutex::default(),
        }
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
            let attempt = async {
                read_document(self.request(Method::GET, resource, 0).await?, MAX_DOCUMENT_BYTES).await
            };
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
        let send = |url: Url, authorization: HostAuthorization| {
            let mut request = Request::new(method.clone(), url);
            let headers = request.headers_mut();
            headers.insert(ACCEPT, HeaderValue::from_static(ACCEPTED_TYPES));
            headers.extend(authorization.map(|(_, value)| (AUTHORIZATION, value)));
            if offset > 0 {
                headers.insert(RANGE, format!("bytes={offset}-").try_into().expect("the range is ASCII"));
            }
            self.http.send(request)
        };
        let mut sent = self.authorization.lock().await.clone();
        let mut response = send(endpoint.url(resource), sent.clone()).await?;
        let mut renewed_for = Vec::new();
        for _ in 0..MAX_CHALLENGES {
            let origin = response.url().origin();
            if response.status() != StatusCode::UNAUTHORIZED || renewed_for.contains(&origin) {
                break;
            }
            let (authorization, credentials) = if origin == endpoint.api_root.origin() {
                (&self.authorization, self.credentials)
            } else {
                (&self.redirect_authorization, None)
            };
            let mut authorization = authorization.lock().await;
            let is_untried =
                *authorization != sent && authorization.as_ref().is_some_and(|(host, _)| *host == origin);
            if !is_untried {
                let Some(value) = answer_challenge(self.http, response.headers(), credentials).await? else {
                    break;
                };
                *authorization = Some((origin.clone(), value));
                renewed_for.push(origin);
            }
            sent = authorization.clone();
            drop(authorization);
            response = send(response.url().clone(), sent.clone()).await?;
        }
        require_success(response, &format!("{}/{resource}", endpoint.repository)).await
    }
}
