//! A bucket of S3-compatible storage. The variables of AWS' tools name the server and the credentials.

mod download;
mod notices;
mod refusal;
mod request;
mod retry;
mod settings;
mod upload;
mod xml;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anyhow::{Context as _, Result, ensure};
use reqwest::Client;
use rustls::ClientConfig;
use rusty_s3::Credentials;
use rusty_s3::actions::ListObjectsV2Response;

pub use self::notices::BucketNotice;
use self::refusal::NOT_S3;
pub use self::refusal::StorageRefusal;
use self::request::S3Request;
use self::retry::MAX_SILENCE;
pub use self::retry::RetryPolicy;
use self::settings::BucketSettings;
pub use self::settings::VARIABLES;
pub use self::upload::MultipartUpload;
use crate::http;

/// An entry of a listing.
pub struct ListedFile {
    /// The key of an object, or the name of a file.
    pub name: String,
    /// Its size.
    pub size_bytes: u64,
}

/// The way to one bucket.
#[derive(Clone)]
pub struct S3Bucket {
    address: rusty_s3::Bucket,
    credentials: Credentials,
    client: Client,
    retries: RetryPolicy,
    /// Once a server has answered, the address is right, and a failure is worth waiting out.
    has_answered: Arc<AtomicBool>,
}

impl S3Bucket {
    /// Sends no request yet. Those that fail are repeated by [`RetryPolicy::PATIENT`].
    pub fn open(name: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
        let BucketSettings { address, credentials } = BucketSettings::read(name, variable)?;
        let tls = http::tls_for(address.base_url())?;
        Self::new(address, credentials, tls)
    }

    pub(crate) fn new(
        address: rusty_s3::Bucket,
        credentials: Credentials,
        tls: ClientConfig,
    ) -> Result<Self> {
        let client = http::client(address.base_url(), tls, MAX_SILENCE)?;
        Ok(Self { address, credentials, client, retries: RetryPolicy::PATIENT, has_answered: Arc::default() })
    }

    /// The same bucket, over the same connections.
    #[must_use]
    pub fn with_retries(&self, retries: RetryPolicy) -> Self {
        Self { retries, ..self.clone() }
    }

    /// The name of the bucket.
    pub fn name(&self) -> &str {
        self.address.name()
    }

    /// The objects whose keys begin with `prefix`.
    pub async fn list(&self, prefix: &str) -> Result<Vec<ListedFile>> {
        let mut files = Vec::new();
        let mut token = None;
        loop {
            let page = self.list_page(prefix, token.as_deref()).await?;
            files.extend(
                page.contents.into_iter().map(|object| ListedFile {
                    name: object.key,
                    size_bytes: object.size.unwrap_or_default(),
                }),
            );
            let Some(next) = page.next_continuation_token else { return Ok(files) };
            // A server that ignores the token would send its first page for ever.
            ensure!(token.as_ref() != Some(&next), NOT_S3);
            token = Some(next);
        }
    }

    async fn list_page(&self, prefix: &str, token: Option<&str>) -> Result<ListObjectsV2Response> {
        let mut action = self.address.list_objects_v2(Some(&self.credentials));
        action.with_prefix(prefix);
        if let Some(token) = token {
            action.with_continuation_token(token);
        }
        xml::parse_list(&self.exchange(S3Request::new(action)).await?.text).context(NOT_S3)
    }

    /// Succeeds also if the object is missing.
    pub async fn remove(&self, key: &str) -> Result<()> {
        self.delete(S3Request::new(self.address.delete_object(Some(&self.credentials), key))).await
    }

    /// Some servers refuse to delete what is gone, as after an attempt whose answer was lost.
    async fn delete(&self, request: S3Request<'_>) -> Result<()> {
        match self.exchange(request).await {
            Err(error) if error.downcast_ref().is_some_and(StorageRefusal::is_missing_in_bucket) => Ok(()),
            outcome => outcome.map(drop),
        }
    }
}
