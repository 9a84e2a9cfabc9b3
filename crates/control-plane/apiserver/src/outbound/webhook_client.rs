//! [`WebhookClient`]: exchanges JSON with one HTTPS address, a URL or a path of a Service.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Request, Uri, request};
use hyper_util::client::proxy::matcher::Intercept;
use xebec_model::webhook_client_config::{CA_BUNDLE, SERVICE, URL};
use xebec_model::{WebhookClientConfig, service_reference};

use super::{
    ClientCredentials, ConnectionPool, DEADLINE_EXCEEDED, Destination, Outbound, OutboundError, ServerTrust,
    ServiceReference, read_answer, require_cluster,
};

const JSON: &str = "application/json";

/// A client for one webhook. Clones share their connections.
#[derive(Clone)]
pub(crate) struct WebhookClient(Result<Arc<WebhookEndpoint>, OutboundError>);

struct WebhookEndpoint {
    location: WebhookLocation,
    authority: String,
    /// The path, with the query of a URL.
    path: String,
    token: String,
    pool: ConnectionPool,
}

enum WebhookLocation {
    Url(Destination),
    Service(ServiceReference),
}

impl fmt::Debug for WebhookClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WebhookClient").field(&self.0.as_ref().map(|endpoint| &endpoint.authority)).finish()
    }
}

impl WebhookClient {
    /// The client for a `clientConfig`. An invalid one fails every call, so that a failure policy applies.
    pub(crate) fn from_client_config(config: &WebhookClientConfig) -> Self {
        let trust = ServerTrust::from_ca_bundle(CA_BUNDLE.text(config));
        let endpoint = trust.and_then(|trust| match (URL.find(config), SERVICE.find(config)) {
            (_, Some(service)) => WebhookEndpoint::from_service(service, trust),
            (Some(url), _) => WebhookEndpoint::from_url(url, trust, &ClientCredentials::default())
                .map(WebhookEndpoint::with_single_slashes),
            (None, _) => Err(OutboundError::new("clientConfig: exactly one of url or service is required")),
        });
        Self(endpoint.map(Arc::new))
    }

    /// The client for an `https` URL. It trusts `ca_pem`, or the host's roots if that is empty.
    pub(crate) fn from_url(
        url: &str,
        ca_pem: &[u8],
        credentials: &ClientCredentials,
    ) -> Result<Self, OutboundError> {
        let endpoint = WebhookEndpoint::from_url(url, ServerTrust::from_pem(ca_pem)?, credentials)?;
        Ok(Self(Ok(Arc::new(endpoint))))
    }

    /// Like [`Self::from_url`] without credentials, for a URL that may be behind a proxy.
    pub(crate) fn from_public_url(
        url: &str,
        ca_pem: &[u8],
        proxy: Option<Intercept>,
    ) -> Result<Self, OutboundError> {
        let mut endpoint =
            WebhookEndpoint::from_url(url, ServerTrust::from_pem(ca_pem)?, &ClientCredentials::default())?;
        endpoint.pool.proxy = proxy;
        Ok(Self(Ok(Arc::new(endpoint))))
    }

    /// Posts JSON and returns the body of a successful answer. The query tells the server the timeout.
    pub(crate) async fn post(
        &self,
        outbound: &Outbound,
        body: Vec<u8>,
        timeout: Duration,
    ) -> Result<Bytes, OutboundError> {
        let endpoint = self.0.clone()?;
        let separator = if endpoint.path.contains('?') { '&' } else { '?' };
        let path = format!("{}{separator}timeout={}s", endpoint.path, timeout.as_millis().div_ceil(1000));
        let request = Request::post(&path).header(CONTENT_TYPE, JSON);
        let answer = endpoint.call(Some(outbound), request, body.into(), timeout).await;
        answer.map_err(|error| endpoint.failure("Post", &path, &error))
    }

    /// Gets the body of a successful answer from a URL.
    pub(crate) async fn get(&self, timeout: Duration) -> Result<Bytes, OutboundError> {
        let endpoint = self.0.clone()?;
        let answer = endpoint.call(None, Request::get(&endpoint.path), Body::empty(), timeout).await;
        answer.map_err(|error| endpoint.failure("Get", &endpoint.path, &error))
    }
}

impl WebhookEndpoint {
    fn from_service(
        field: &xebec_model::ServiceReference,
        trust: ServerTrust,
    ) -> Result<Self, OutboundError> {
        let service = ServiceReference::from_field(field);
        Ok(Self {
            authority: service.authority(),
            path: service_reference::PATH.non_empty(field).unwrap_or("/").to_owned(),
            token: String::new(),
            pool: ConnectionPool::with_tls(&service.host(), trust, &ClientCredentials::default())?,
            location: WebhookLocation::Service(service),
        })
    }

    fn from_url(
        url: &str,
        trust: ServerTrust,
        credentials: &ClientCredentials,
    ) -> Result<Self, OutboundError> {
        let invalid = || OutboundError(format!("url {url:?} must have the form https://host[:port][/path]"));
        let uri =
            url.parse::<Uri>().ok().filter(|uri| uri.scheme_str() == Some("https")).ok_or_else(invalid)?;
        let authority = uri.authority().ok_or_else(invalid)?;
        let port = match authority.as_str().strip_prefix(authority.host()).ok_or_else(invalid)? {
            "" => 443,
            port => port.strip_prefix(':').and_then(|port| port.parse().ok()).ok_or_else(invalid)?,
        };
        let host = authority.host().trim_matches(['[', ']']).to_owned();
        Ok(Self {
            authority: authority.to_string(),
            path: uri
                .query()
                .map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path())),
            token: credentials.token.clone(),
            pool: ConnectionPool::with_tls(&host, trust, credentials)?,
            location: WebhookLocation::Url(Destination::Direct { host, port }),
        })
    }

    /// Kubernetes calls `https://host//check` at `/check`. envtest writes such URLs.
    fn with_single_slashes(self) -> Self {
        let mut path: Vec<char> = self.path.chars().collect();
        path.dedup_by(|next, previous| (*previous, *next) == ('/', '/'));
        Self { path: path.into_iter().collect(), ..self }
    }

    /// The box keeps this state out of the future of every write that calls no webhook.
    fn call<'a>(
        &'a self,
        outbound: Option<&'a Outbound>,
        mut request: request::Builder,
        body: Body,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, OutboundError>> {
        request = request
            .header(HOST, &self.authority)
            .header(ACCEPT, "application/json, */*")
            .header(USER_AGENT, "xebec");
        if !self.token.is_empty() {
            request = request.header(AUTHORIZATION, format!("Bearer {}", self.token).into_bytes());
        }
        let exchange = async move {
            let request = request.body(body).map_err(OutboundError::from_cause)?;
            read_answer(self.pool.send(outbound, self.destination(outbound)?, request).await?).await
        };
        let answer = tokio::time::timeout(timeout, exchange);
        answer.map(|answer| answer.unwrap_or_else(|_| Err(OutboundError::new(DEADLINE_EXCEEDED)))).boxed()
    }

    fn destination(&self, outbound: Option<&Outbound>) -> Result<Destination, OutboundError> {
        match &self.location {
            WebhookLocation::Url(destination) => Ok(destination.clone()),
            WebhookLocation::Service(service) => {
                require_cluster(outbound)?.resolve(service).map_err(OutboundError::from_cause)
            }
        }
    }

    fn failure(&self, method: &str, path: &str, error: &OutboundError) -> OutboundError {
        OutboundError(format!("{method} \"https://{}{path}\": {error}", self.authority))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_slashes_of_a_url_count_once() {
        let ca = rcgen::generate_simple_self_signed([]).expect("a certificate").cert.pem();
        let bundle = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, ca);
        let config = xebec_json::json!({"url": "https://a.test//all///pods", "caBundle": bundle});
        assert_eq!(WebhookClient::from_client_config(&config.into()).0.expect("valid").path, "/all/pods");
    }
}
