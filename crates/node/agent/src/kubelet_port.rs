//! The HTTPS port at which metrics-server and Prometheus expect a kubelet. It only reads: logs and exec go
//! through tunnels. Until its first connection, it is just a listener.

mod access_review;
mod serving_certificate;

use std::net::IpAddr;
use std::sync::Arc;

use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode};
use tokio::net::{TcpListener, TcpStream};
use xebec_client::Client;
use xebec_metrics::server::{accept, answer, response, text_response};

use self::access_review::{AccessReviewer, Refusal};
use self::serving_certificate::ServingCertificate;
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::join::pki::NodePki;
use crate::metrics::{MetricsPath, NodeMetrics, UNKNOWN_PATH};

/// Opens the port, unless it is turned off or busy. The node works without it.
pub(crate) async fn bind(address: IpAddr, port: u16) -> Option<(TcpListener, u16)> {
    if port == 0 {
        return None;
    }
    let listener = TcpListener::bind((address, port)).await.inspect_err(|error| {
        tracing::warn!(%address, port, %error, "cannot serve metrics: set kubelet.port to a free port, or to 0");
    });
    Some((listener.ok()?, port))
}

/// Answers the requests of the port.
pub(crate) struct KubeletServer {
    certificate: ServingCertificate,
    access: AccessReviewer,
    metrics: NodeMetrics,
}

impl KubeletServer {
    pub(crate) fn new(
        config: &AgentConfig,
        client: &Client,
        pki: &NodePki,
        clock: &Clock,
        metrics: NodeMetrics,
    ) -> Arc<Self> {
        let certificate = ServingCertificate::new(config, client, pki, clock);
        Arc::new(Self { certificate, access: AccessReviewer::new(&config.name, client), metrics })
    }

    /// Never returns.
    pub(crate) async fn run(self: Arc<Self>, listener: TcpListener) {
        accept(listener, |stream, _| self.clone().serve_connection(stream)).await;
    }

    async fn serve_connection(self: Arc<Self>, stream: TcpStream) {
        let Some(acceptor) = self.certificate.acceptor().await else { return };
        let Ok(stream) = acceptor.accept(stream).await else { return };
        let certificate =
            stream.get_ref().1.peer_certificates().and_then(|chain| Some(chain.first()?.to_vec()));
        let server = &*self;
        let certificate = certificate.as_deref();
        let respond = move |request| async move {
            let response = server.respond(&request, certificate).await;
            response.unwrap_or_else(|(status, reason)| text_response(status, &reason))
        };
        answer(stream, respond).await;
    }

    async fn respond(
        &self,
        request: &Parts,
        certificate: Option<&[u8]>,
    ) -> Result<Response<String>, Refusal> {
        // Under `xebec up` this port has the master's certificate. A 404 would say that an object is gone.
        if request.uri.path().starts_with("/api") {
            return Err((StatusCode::MISDIRECTED_REQUEST, "this port is not a master's".to_owned()));
        }
        let user = self.access.authenticate(&request.headers, certificate).await?;
        if !matches!(request.method, Method::GET | Method::HEAD) {
            return Err((StatusCode::METHOD_NOT_ALLOWED, "use GET".to_owned()));
        }
        if request.uri.path() == "/healthz" {
            self.access.authorize(&user, &["healthz", "proxy"]).await?;
            return Ok(text_response(StatusCode::OK, "ok"));
        }
        let path = MetricsPath::parse(request.uri.path());
        let path = path.ok_or_else(|| (StatusCode::NOT_FOUND, UNKNOWN_PATH.to_owned()))?;
        let (subresource, content_type) = match path {
            MetricsPath::Summary => ("stats", "application/json"),
            MetricsPath::RunningPods => ("pods", "application/json"),
            _ => ("metrics", xebec_metrics::OPEN_METRICS),
        };
        self.access.authorize(&user, &[subresource]).await?;
        let page = self.metrics.scrape(path).await;
        Ok(response(
            StatusCode::OK,
            content_type,
            page.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, error.to_string()))?,
        ))
    }
}
