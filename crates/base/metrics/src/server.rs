//! An HTTP server for scrapes, with one request per connection.
//!
//! Metrics never stop their process: a busy port is a warning, and connections are few and short.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::ready;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::{MetricsPage, OPEN_METRICS};

/// One more connection closes the oldest, so that idle clients keep nobody out.
const MAX_CONNECTIONS: usize = 64;
const CONNECTION_LIFETIME: Duration = Duration::from_secs(30);
const MAX_HEAD_BYTES: usize = 32 << 10;
/// How long to wait after `accept` failed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const BIND_PAUSE: Duration = Duration::from_secs(1);

/// Serves `/metrics` without TLS, until the handle is dropped.
pub fn spawn(
    address: SocketAddr,
    scrape: impl Fn() -> MetricsPage + Send + Sync + 'static,
) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(listen(
        address,
        Arc::new(move |path, _| metrics_response(path, &scrape)),
    )))
}

/// Answers a request by its path and its peer.
pub type Responder = Arc<dyn Fn(&str, IpAddr) -> Response<String> + Send + Sync>;

/// Serves a port without TLS. Waits for a busy one, which a predecessor may still hold. Never returns.
pub fn listen(address: SocketAddr, respond: Responder) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async move {
        let mut has_warned = false;
        loop {
            match TcpListener::bind(address).await {
                Ok(listener) => return serve(listener, respond).await,
                Err(_) if has_warned => {}
                Err(error) => {
                    tracing::warn!(%address, %error, "cannot listen; retrying until the port is free")
                }
            }
            has_warned = true;
            sleep(BIND_PAUSE).await;
        }
    })
}

async fn serve(listener: TcpListener, respond: Responder) {
    let serve_connection = move |stream, peer| {
        let respond = respond.clone();
        answer(stream, move |request: Parts| ready(respond(request.uri.path(), peer)))
    };
    accept(listener, serve_connection).await;
}

/// Runs a task for each connection and its peer. Dropping the future ends them all.
pub async fn accept<F>(listener: TcpListener, serve_connection: impl Fn(TcpStream, IpAddr) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut connections = VecDeque::new();
    loop {
        let Ok((stream, peer)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let connection = timeout(CONNECTION_LIFETIME, serve_connection(stream, peer.ip()));
        connections.push_front(AbortOnDropHandle::new(tokio::spawn(connection)));
        connections.retain(|task| !task.is_finished());
        connections.truncate(MAX_CONNECTIONS);
    }
}

/// Answers the request of a connection.
pub async fn answer<F>(stream: impl AsyncRead + AsyncWrite + Unpin, respond: impl Fn(Parts) -> F)
where
    F: Future<Output = Response<String>>,
{
    let service = service_fn(move |request: Request<_>| {
        let response = respond(request.into_parts().0);
        async move { Ok::<_, Infallible>(response.await) }
    });
    let connection = http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(MAX_HEAD_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "a scrape failed");
    }
}

/// The page and the process's own metrics at `/metrics`, and 404 elsewhere.
pub fn metrics_response(path: &str, scrape: impl FnOnce() -> MetricsPage) -> Response<String> {
    match path {
        "/metrics" => response(StatusCode::OK, OPEN_METRICS, scrape().with_process().to_string()),
        _ => text_response(StatusCode::NOT_FOUND, "this port serves /metrics"),
    }
}

/// A response with plain text.
#[must_use]
pub fn text_response(status: StatusCode, text: &str) -> Response<String> {
    response(status, "text/plain; charset=utf-8", text.to_owned())
}

/// A response of any type.
#[must_use]
pub fn response(status: StatusCode, content_type: &'static str, body: String) -> Response<String> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    async fn start() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        tokio::spawn(serve(listener, Arc::new(|path, _| metrics_response(path, MetricsPage::default))));
        address
    }

    async fn get(address: SocketAddr, path: &str) -> String {
        let mut stream = TcpStream::connect(address).await.expect("listens");
        let mut text = String::new();
        stream.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.expect("sent");
        stream.read_to_string(&mut text).await.expect("answered");
        text
    }

    #[tokio::test]
    async fn idle_connections_make_room_for_a_scrape() {
        let address = start().await;
        let mut idle = Vec::new();
        for _ in 0..MAX_CONNECTIONS {
            idle.push(TcpStream::connect(address).await.expect("listens"));
        }
        assert!(get(address, "/metrics").await.contains("\nprocess_open_fds "));
        timeout(CONNECTION_LIFETIME / 2, idle[0].read_u8()).await.expect("in time").expect_err("closed");
    }

    #[tokio::test]
    async fn other_paths_are_refused() {
        assert!(get(start().await, "/").await.starts_with("HTTP/1.1 404"));
    }
}
