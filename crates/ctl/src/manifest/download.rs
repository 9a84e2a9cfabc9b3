//! Downloads manifests from URLs, with the rules of kubectl: redirects are followed, and temporary errors are
//! retried. Servers are verified by the system's root certificates.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, AUTHORIZATION, HOST, LOCATION, USER_AGENT};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use url::Url;

/// Maximum number of requests for one URL.
const MAX_ATTEMPTS: usize = 3;
/// Maximum number of followed redirects.
const MAX_REDIRECTS: usize = 10;

/// Downloads files over HTTP and HTTPS.
pub(super) struct Downloader {
    /// The TLS configuration. It is created for the first HTTPS URL.
    tls: Option<Arc<ClientConfig>>,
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
    /// A server error, which may be temporary.
    ServerError(StatusCode),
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
                FetchResponse::ServerError(status) => bail!("the server returned {status}: try again later"),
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
                Ok(FetchResponse::ServerError(_)) => {}
                Err(error) if is_connection_error(&error) => {}
                answer => return answer,
            }
            sleep(self.retry_delay).await;
        }
        self.request_once(url).await
    }

    async fn request_once(&mut self, url: &Url) -> Result<FetchResponse> {
        let host = url.host_str().unwrap_or_default();
        // IPv6 addresses in URLs are enclosed in brackets.
        let name = host.trim_matches(['[', ']']);
        let port = url.port_or_known_default().unwrap_or(443);
        let request = build_request(url, host)?;
        let connected = timeout(self.idle_timeout, TcpStream::connect((name, port))).await;
        let stream = connected
            .map_err(std::io::Error::from)
            .flatten()
            .with_context(|| format!("cannot connect to {name} port {port}"))?;
        if url.scheme() == "http" {
            return self.exchange(stream, request).await;
        }
        let server =
            ServerName::try_from(name.to_owned()).with_context(|| format!("invalid host name {name:?}"))?;
        let connector = TlsConnector::from(self.tls()?);
        let stream = timeout(self.idle_timeout, connector.connect(server, stream)).await;
        let stream = stream
            .map_err(std::io::Error::from)
            .flatten()
            .with_context(|| format!("{name} did not present a certificate that this machine trusts"))?;
        self.exchange(stream, request).await
    }

    /// Sends the request on a new connection and reads the response.
    async fn exchange(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        request: Request<Empty<Bytes>>,
    ) -> Result<FetchResponse> {
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let connection = async {
            // The request reports errors of the connection.
            let _ = connection.await;
            std::future::pending::<Infallible>().await
        };
        let idle_error = || anyhow!("the server sent no data for {} s", self.idle_timeout.as_secs());
        let answer = async {
            let response = timeout(self.idle_timeout, sender.send_request(request))
                .await
                .map_err(|_| idle_error())??;
            let status = response.status();
            if status.is_server_error() {
                return Ok(FetchResponse::ServerError(status));
            }
            if let Some(location) = response.headers().get(LOCATION).filter(|_| status.is_redirection()) {
                return Ok(FetchResponse::Redirect(
                    String::from_utf8_lossy(location.as_bytes()).into_owned(),
                ));
            }
            if status != StatusCode::OK {
                bail!("the server returned {status}: check the URL");
            }
            let (mut body, mut bytes) = (response.into_body(), Vec::new());
            while let Some(frame) =
                timeout(self.idle_timeout, body.frame()).await.map_err(|_| idle_error())?
            {
                let frame = frame.context("the download was interrupted")?;
                if let Some(data) = frame.data_ref() {
                    bytes.extend_from_slice(data);
                }
                if bytes.len() > self.max_bytes {
                    bail!(
                        "the file is larger than {} bytes: download it and pass its path to -f",
                        self.max_bytes
                    );
                }
            }
            Ok::<_, anyhow::Error>(FetchResponse::File(bytes))
        };
        tokio::select! {
            answer = answer => answer,
            never = connection => match never {},
        }
    }

    fn tls(&mut self) -> Result<Arc<ClientConfig>> {
        if let Some(tls) = &self.tls {
            return Ok(Arc::clone(tls));
        }
        let found = rustls_native_certs::load_native_certs();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(found.certs);
        if roots.is_empty() {
            bail!("this machine has no trusted root certificates: install the package ca-certificates");
        }
        let tls = client_config(roots)?;
        self.tls = Some(Arc::clone(&tls));
        Ok(tls)
    }
}

fn client_config(roots: RootCertStore) -> Result<Arc<ClientConfig>> {
    let config = ClientConfig::builder_with_provider(xebec_rpc::tls::provider());
    let config = config.with_safe_default_protocol_versions()?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

fn build_request(url: &Url, host: &str) -> Result<Request<Empty<Bytes>>> {
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    let mut request = Request::get(format!("{}{query}", url.path()))
        .header(HOST, format!("{host}{port}"))
        .header(USER_AGENT, concat!("xctl/", env!("CARGO_PKG_VERSION")))
        .header(ACCEPT, "*/*");
    if !url.username().is_empty() {
        let [user, password] = [url.username(), url.password().unwrap_or_default()]
            .map(|part| percent_encoding::percent_decode_str(part).decode_utf8_lossy());
        let user = STANDARD.encode(format!("{user}:{password}"));
        request = request.header(AUTHORIZATION, format!("Basic {user}"));
    }
    Ok(request.body(Empty::new())?)
}

/// Returns whether the connection failed or broke, which may be temporary. An invalid certificate is
/// permanent.
fn is_connection_error(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| match cause.downcast_ref::<std::io::Error>() {
        Some(error) => error.kind() != std::io::ErrorKind::InvalidData,
        None => cause.is::<hyper::Error>(),
    })
}

#[cfg(test)]
mod tests;
