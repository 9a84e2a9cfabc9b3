//! Downloads manifests from URLs, with the rules of kubectl: redirects are followed, and temporary errors are
//! retried.

use std::io;
use std::time::Duration;

use anyhow::{Chain, Context as _, Result, anyhow, bail};
use reqwest::header::LOCATION;
use reqwest::{Client, StatusCode, Url};
use rustls::ClientConfig;
use tokio::time::sleep;
use xebec_web_client::http::{self, host_name, without_wrappers};

/// Maximum number of requests for one URL.
const MAX_ATTEMPTS: usize = 3;
/// Maximum number of followed redirects.
const MAX_REDIRECTS: usize = 10;

/// Downloads files over HTTP and HTTPS.
pub(super) struct Downloader {
    /// The TLS configuration. It is created for the first HTTPS URL.
    tls: Option<ClientConfig>,
    /// Maximum size of a file.
    max_bytes: usize,
    /// Maximum time without data from the server.
    idle_timeout: Duration,
    /// Delay between attempts.
    retry_delay: Duration,
}

impl Default for Downloader {
    fn default() -> Self {
        Self {
            tls: None,
            max_bytes: 256 << 20,
            idle_timeout: Duration::from_secs(30),
            retry_delay: Duration::from_secs(1),
        }
    }
}

/// The outcome of one request.
enum FetchResponse {
    File(Vec<u8>),
    Redirect(String),
    /// An error of the server or of the connection, which another attempt may not have.
    TemporaryFailure(anyhow::Error),
}

/// Returns whether a source is a URL and not a path.
pub(super) fn is_url(source: &str) -> bool {
    source.starts_with("http://") || source.starts_with("https://")
}

impl Downloader {
    /// Downloads a file.
    ///
    /// # Errors
    /// The message names the failed step.
    pub(super) async fn fetch(&mut self, address: &str) -> Result<Vec<u8>> {
        let mut url = Url::parse(address).with_context(|| format!("invalid URL {address}"))?;
        for _ in 0..=MAX_REDIRECTS {
            match self.request_with_retry(&url).await? {
                FetchResponse::File(bytes) => return Ok(bytes),
                FetchResponse::TemporaryFailure(error) => return Err(error),
                FetchResponse::Redirect(location) => {
                    let next = url.join(&location).ok().filter(|next| is_url(next.as_str()));
                    url = next.ok_or_else(|| {
                        anyhow!("the server redirects to {location:?}, which is not an HTTP or HTTPS URL")
                    })?;
                }
            }
        }
        bail!("the server redirects more than {MAX_REDIRECTS} times: check the URL")
    }

    async fn request_with_retry(&mut self, url: &Url) -> Result<FetchResponse> {
        for _ in 1..MAX_ATTEMPTS {
            match self.request_once(url).await {
                Ok(FetchResponse::TemporaryFailure(_)) => {}
                answer => return answer,
            }
            sleep(self.retry_delay).await;
        }
        self.request_once(url).await
    }

    async fn request_once(&mut self, url: &Url) -> Result<FetchResponse> {
        let mut response = match self.client_for(url)?.get(url.clone()).send().await {
            Ok(response) => response,
            Err(error) if error.is_connect() => return connect_failure(url, &error),
            Err(error) if error.is_timeout() => return Err(self.idle_error()),
            Err(error) if error.is_builder() => return Err(error.into()),
            Err(error) => return Ok(FetchResponse::TemporaryFailure(without_wrappers(&error))),
        };
        let status = response.status();
        if status.is_server_error() {
            let error = anyhow!("the server returned {status}: try again later");
            return Ok(FetchResponse::TemporaryFailure(error));
        }
        if status.is_redirection()
            && let Some(location) = response.headers().get(LOCATION)
        {
            return Ok(FetchResponse::Redirect(String::from_utf8_lossy(location.as_bytes()).into_owned()));
        }
        if status != StatusCode::OK {
            bail!("the server returned {status}: check the URL");
        }
        let mut bytes = Vec::new();
        while bytes.len() <= self.max_bytes {
            match response.chunk().await {
                Ok(Some(chunk)) => bytes.extend_from_slice(&chunk),
                Ok(None) => return Ok(FetchResponse::File(bytes)),
                Err(error) if error.is_timeout() => return Err(self.idle_error()),
                Err(error) => {
                    let error = without_wrappers(&error).context("the download was interrupted");
                    return Ok(FetchResponse::TemporaryFailure(error));
                }
            }
        }
        bail!("the file is larger than {} bytes: download it and pass its path to -f", self.max_bytes)
    }

    fn idle_error(&self) -> anyhow::Error {
        anyhow!("the server sent no data for {} s", self.idle_timeout.as_secs())
    }

    fn client_for(&mut self, url: &Url) -> Result<Client> {
        let tls = match (&self.tls, url.scheme()) {
            (Some(tls), _) => tls.clone(),
            (None, "https") => self.tls.insert(http::tls_for(url)?).clone(),
            (None, _) => http::tls_for(url)?,
        };
        http::client(url, tls, self.idle_timeout)
    }
}

/// A failed connection may be temporary. An invalid certificate is permanent.
fn connect_failure(url: &Url, error: &reqwest::Error) -> Result<FetchResponse> {
    let host = host_name(url);
    let port = url.port_or_known_default().unwrap_or(443);
    let cause = Chain::new(error).last().unwrap_or(error);
    let io_error = cause.downcast_ref::<io::Error>();
    // Without a proxy, the error of a TLS handshake is wrapped in another `io::Error`.
    let handshake = io_error.and_then(|error| error.get_ref()?.downcast_ref::<io::Error>());
    let is_invalid = handshake.or(io_error).is_some_and(|error| error.kind() == io::ErrorKind::InvalidData);
    let cause = if error.is_timeout() { anyhow!("timed out") } else { anyhow!("{cause}") };
    let error = if is_invalid || handshake.is_some() {
        cause.context(format!("{host} did not present a certificate that this machine trusts"))
    } else {
        cause.context(format!("cannot connect to {host} port {port}"))
    };
    if is_invalid { Err(error) } else { Ok(FetchResponse::TemporaryFailure(error)) }
}

#[cfg(test)]
mod tests;
