//! Serves the connections on the client port: HTTP/2 or HTTP/1.1 as negotiated by TLS, with gRPC and
//! REST on the same connection, distinguished by the content type. Connections may be upgraded to
//! WebSockets.
//!
//! Everything that a client can consume is limited. Idle connections are closed, even if they answer
//! pings. Unauthenticated connections are evicted when others need their place.
//!
//! A master that is cut off closes its connections once their requests have ended. Behind a Service or a load
//! balancer, only a new connection can reach another master.

mod connection_limiter;
mod permit_stream;
mod request_activity;
mod thread_choice;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::response::Response;
use http::Request;
use http::header::CONTENT_TYPE;
use hyper::body::Incoming as IncomingBody;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use nix::sys::resource::{Resource, getrlimit};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio_rustls::server::TlsStream;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::transport::server::Connected as _;
use tower::ServiceExt as _;
use xebec_apiserver::IdentityObserver;
use xebec_apiserver::authentication::{self, CertificateUser};
use xebec_apiserver::store::MajorityContact;

use crate::ports::listen;
use connection_limiter::{ConnectionLimiter, ConnectionPermit};
use permit_stream::PermitStream;
use request_activity::RequestActivity;
use thread_choice::{RequestExecutor, assign_threads};

/// The number of concurrent streams on a connection. Informers open many.
pub(crate) const MAX_STREAMS: u32 = 4096;
/// The maximum number of connections, if the limit of open files allows it.
const MAX_CONNECTIONS: usize = 16_384;
/// The number of concurrent requests on an unauthenticated connection.
const MAX_ANONYMOUS_REQUESTS: usize = 64;
/// File descriptors reserved for the store, the other masters and handshakes, so that many clients
/// cannot isolate this master.
const RESERVED_FILES: u64 = 640;
/// The size of all headers of a request, in bytes.
const MAX_HEADER_BYTES: u32 = 64 * 1024;
/// The time from the handshake to the first request.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a connection may be idle after its first request, as in kube-apiserver.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// The time to receive the headers of an HTTP/1.1 request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(60);
/// The silence before an HTTP/2 ping, which is longer than the slowest pace of heartbeats, and the time to answer it.
const PING_INTERVAL: Duration = Duration::from_secs(15);
const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// How long active requests may continue during shutdown, and how long a client may take to notice
/// that its connection closes.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a master that is cut off keeps a new connection or session. While no majority exists, clients go from
/// master to master, and this sets their pace.
pub(crate) const MIN_STAY: Duration = Duration::from_secs(1);

/// The routers for client requests.
#[derive(Clone)]
pub(crate) struct ClientRoutes {
    /// For `application/grpc`.
    pub(crate) grpc: Router,
    /// For everything else.
    pub(crate) rest: Router,
    /// Whether they can serve current data.
    pub(crate) contact: MajorityContact,
}

/// Serves connections until `stop`. Then waits a limited time for active requests.
pub(crate) async fn serve(
    mut incoming: listen::Incoming,
    routes: ClientRoutes,
    node_threads: &Handle,
    stop: CancellationToken,
) {
    let (files, _) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    let limiter = ConnectionLimiter::new(max_connections(files));
    let server = Arc::new(server());
    let connections = TaskTracker::new();
    loop {
        let stream = tokio::select! {
            stream = incoming.next() => stream,
            () = stop.cancelled() => break,
        };
        match stream {
            Some(Ok(mut stream)) => {
                let server = server.clone();
                let routes = routes.clone();
                let stop = stop.clone();
                let Some(permit) = acquire_permit(&limiter, &stream) else { continue };
                let threads = assign_threads(&mut stream, node_threads);
                let serving = async move { serve_connection(&server, stream, permit, routes, stop).await };
                connections.spawn_on(serving, &threads);
            }
            Some(Err(error)) => tracing::debug!(%error, "failed to accept a connection"),
            None => break,
        }
    }
    connections.close();
    let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, connections.wait()).await;
}

/// Acquires the permit for a new connection. Without one the connection is closed, and the client
/// may try another master.
fn acquire_permit(
    limiter: &Arc<ConnectionLimiter>,
    stream: &TlsStream<TcpStream>,
) -> Option<Arc<ConnectionPermit>> {
    let (tcp, tls) = stream.get_ref();
    // The peer address is missing if the client has disconnected.
    let from = tcp.peer_addr().ok()?.ip();
    let certificate = tls.peer_certificates().and_then(|chain| chain.first());
    let Some(permit) = limiter.acquire(from, certificate.is_some()) else {
        tracing::warn!(%from, "refused: the total or per-address connection limit is reached");
        return None;
    };
    if let Some(user) = certificate.and_then(|certificate| authentication::certificate(certificate).ok()) {
        permit.admit_user(&user).ok()?;
    }
    Some(Arc::new(permit))
}

/// The maximum number of connections for this limit of open files.
fn max_connections(files: u64) -> usize {
    usize::try_from(files.saturating_sub(RESERVED_FILES))
        .unwrap_or(MAX_CONNECTIONS)
        .clamp(16, MAX_CONNECTIONS)
}

fn server() -> auto::Builder<RequestExecutor> {
    let mut server = auto::Builder::new(RequestExecutor(Handle::current()));
    server
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_HEADER_BYTES as usize)
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(MAX_STREAMS)
        .max_frame_size(xebec_transport::MAX_HTTP2_FRAME_BYTES)
        .max_header_list_size(MAX_HEADER_BYTES)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT);
    server
}

async fn serve_connection(
    server: &auto::Builder<RequestExecutor>,
    stream: TlsStream<TcpStream>,
    permit: Arc<ConnectionPermit>,
    routes: ClientRoutes,
    stop: CancellationToken,
) {
    // The handshake determines the protocol. Detecting it from the first byte would have no
    // timeout.
    let http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    let server = if http2 { server.clone().http2_only() } else { server.clone().http1_only() };
    let info = stream.connect_info();
    let activity = Arc::new(RequestActivity::default());
    let stream = PermitStream::new(stream, permit.clone());
    let eviction = permit.eviction().clone();
    // A request that outlives the connection must not hold the permit.
    let permit = Arc::downgrade(&permit);
    let requests = activity.clone();
    let observer = {
        let permit = permit.clone();
        IdentityObserver::new(move |user| permit.upgrade().map_or(Ok(()), |permit| permit.admit_user(user)))
    };
    let certificate_user = CertificateUser::default();
    let contact = routes.contact.clone();
    let handler = move |mut request: Request<Body>| {
        request.extensions_mut().insert(info.clone());
        request.extensions_mut().insert(observer.clone());
        request.extensions_mut().insert(certificate_user.clone());
        let router = if is_grpc(&request) { routes.grpc.clone() } else { routes.rest.clone() };
        let permit = permit.clone();
        let requests = requests.clone();
        async move {
            let response = router.oneshot(request).await;
            if requests.active_requests() > MAX_ANONYMOUS_REQUESTS
                && let Some(permit) = permit.upgrade().filter(|permit| !permit.is_authenticated())
            {
                permit.evict_if_anonymous();
            }
            response
        }
    };
    tokio::select! {
        () = serve_http(&server, stream, &activity, handler, &contact, stop) => {}
        () = eviction.cancelled() => tracing::debug!("evicted an unauthenticated connection"),
    }
}

/// Serves requests until the client disconnects, is idle for too long, or the master stops or is cut off.
async fn serve_http<F>(
    server: &auto::Builder<RequestExecutor>,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    activity: &Arc<RequestActivity>,
    handler: impl Fn(Request<Body>) -> F,
    contact: &MajorityContact,
    stop: CancellationToken,
) where
    F: Future<Output = Result<Response, Infallible>> + Send + 'static,
{
    let requests = activity.clone();
    let service = hyper::service::service_fn(move |request: Request<IncomingBody>| {
        let active = requests.begin();
        let response = handler(request.map(Body::new));
        async move { response.await.map(|response| response.map(|body| active.until_sent(body))) }
    });
    let connection = server.serve_connection_with_upgrades(TokioIo::new(stream), service);
    let mut connection = std::pin::pin!(connection);
    let cut_off = async {
        tokio::time::sleep(MIN_STAY).await;
        contact.lost().await
    };
    let ended = tokio::select! {
        outcome = connection.as_mut() => Some(outcome),
        () = stop.cancelled() => None,
        _ = cut_off => None,
        () = activity.wait_idle(FIRST_REQUEST_TIMEOUT, IDLE_TIMEOUT) => None,
    };
    let outcome = match ended {
        Some(outcome) => outcome,
        None => {
            connection.as_mut().graceful_shutdown();
            tokio::select! {
                outcome = connection => outcome,
                () = stop_deadline(&stop) => Ok(()),
                // A request that has just arrived is answered first.
                () = activity.wait_idle(SHUTDOWN_TIMEOUT, SHUTDOWN_TIMEOUT) => Ok(()),
            }
        }
    };
    if let Err(error) = outcome {
        tracing::debug!(%error, "client connection failed");
    }
}

/// Completes when active requests have had their time to finish after `stop`.
async fn stop_deadline(stop: &CancellationToken) {
    stop.cancelled().await;
    tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
}

fn is_grpc<B>(request: &Request<B>) -> bool {
    let media_type = request.headers().get(CONTENT_TYPE).map(http::HeaderValue::as_bytes);
    media_type.is_some_and(|media_type| media_type.starts_with(b"application/grpc"))
}

#[cfg(test)]
mod tests {
    use hyper::client::conn::http2;
    use tokio::io::{AsyncReadExt as _, DuplexStream};

    use super::*;

    async fn hello(request: Request<Body>) -> Result<Response, Infallible> {
        if request.uri().path() == "/slow" {
            tokio::time::sleep(Duration::from_secs(600)).await;
        }
        Ok(Response::new(Body::from("hello")))
    }

    /// Serves a connection. Returns the client's end, and a task that yields its lifetime in seconds.
    fn connect(http2: bool, stop: &CancellationToken) -> (DuplexStream, tokio::task::JoinHandle<u64>) {
        let (client_end, server_end) = tokio::io::duplex(64 << 10);
        let stop = stop.clone();
        let started_at = tokio::time::Instant::now();
        let served = tokio::spawn(async move {
            let server = if http2 { server().http2_only() } else { server().http1_only() };
            serve_http(&server, server_end, &Arc::default(), hello, &MajorityContact::default(), stop).await;
            started_at.elapsed().as_secs()
        });
        (client_end, served)
    }

    #[test]
    fn connection_limit_reserves_files_for_the_master() {
        let limits = [100, 1024, 4096, 524_288, u64::MAX];
        assert_eq!(limits.map(max_connections), [16, 384, 3456, 16_384, 16_384]);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_client_is_disconnected() {
        let stop = CancellationToken::new();
        for http2 in [true, false] {
            let (mut client, served) = connect(http2, &stop);
            let seconds = served.await.expect("task does not panic");
            assert!((30..=33).contains(&seconds), "{seconds}");
            let mut received = Vec::new();
            client.read_to_end(&mut received).await.expect("end of stream");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pings_do_not_keep_a_connection_open_but_requests_do() {
        let stop = CancellationToken::new();
        let (stream, served) = connect(true, &stop);
        let (mut client, connection) =
            http2::handshake(RequestExecutor(Handle::current()), TokioIo::new(stream))
                .await
                .expect("a handshake");
        // Answers pings.
        let client_task = tokio::spawn(connection);
        let mut get = async |path: &str| {
            let request = Request::get(format!("http://m{path}")).body(Body::empty()).expect("a request");
            let response = client.send_request(request).await.expect("an answer");
            axum::body::to_bytes(Body::new(response.into_body()), 64).await.expect("a body")
        };
        assert_eq!(get("/").await, "hello");
        assert_eq!(get("/slow").await, "hello");
        assert!(!served.is_finished());
        let seconds = served.await.expect("task does not panic");
        assert!((690..=783).contains(&seconds), "{seconds}");
        assert!(client_task.await.expect("task does not panic").is_ok(), "the connection closes gracefully");
    }

    #[tokio::test(start_paused = true)]
    async fn a_cut_off_master_finishes_open_requests_and_takes_no_more() {
        let (client_end, server_end) = tokio::io::duplex(64 << 10);
        let contact = MajorityContact::default();
        contact.record(false);
        tokio::spawn(async move {
            let stop = CancellationToken::new();
            serve_http(&server().http2_only(), server_end, &Arc::default(), hello, &contact, stop).await;
        });
        let handshake = http2::handshake(RequestExecutor(Handle::current()), TokioIo::new(client_end));
        let (mut client, connection) = handshake.await.expect("a handshake");
        tokio::spawn(connection);
        let request = || Request::get("http://m/slow").body(Body::empty()).expect("a request");
        client.send_request(request()).await.expect("an answer");
        client.send_request(request()).await.expect_err("the client must connect again");
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_does_not_wait_for_clients() {
        let stop = CancellationToken::new();
        let (_client, served) = connect(true, &stop);
        stop.cancel();
        assert!(served.await.expect("task does not panic") <= 3);
    }
}
