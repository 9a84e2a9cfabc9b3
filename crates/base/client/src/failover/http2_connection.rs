//! One HTTP/2 connection to a master.

use std::io;
use std::time::Duration;

use http::header::USER_AGENT;
use http::{HeaderValue, Request, Response, Uri};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::body::Body;

use crate::failover::ping_pace::PingPace;
use crate::failover::silence::TICK;
use crate::server::Server;

/// Longer than any [`SilenceLimit`](super::silence::SilenceLimit), which decides instead.
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(60);
/// Flow control windows of a stream and of a connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 4 << 20;

/// Sends requests. The connection ends once all clones and their streams are gone.
#[derive(Clone, Debug)]
pub(crate) struct Http2Connection {
    sender: SendRequest<Body>,
    origin: Uri,
    user_agent: HeaderValue,
}

impl Http2Connection {
    pub(super) async fn open(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        server: &Server,
        program: &str,
        pace: PingPace,
    ) -> io::Result<Self> {
        let origin = server.to_string().parse().map_err(io::Error::other)?;
        let user_agent =
            format!("{program}/{}", env!("CARGO_PKG_VERSION")).parse().map_err(io::Error::other)?;
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .timer(pace)
            .keep_alive_interval(TICK)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .max_frame_size(xebec_transport::MAX_HTTP2_FRAME_BYTES)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW);
        let (sender, connection) = builder.handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(%error, "a connection to a master failed");
            }
        });
        Ok(Self { sender, origin, user_agent })
    }

    /// Whether it takes no more requests. Open streams may still go on.
    pub(super) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Sends a request whose URI is only a path.
    pub(super) fn send(
        &mut self,
        mut request: Request<Body>,
    ) -> impl Future<Output = hyper::Result<Response<Body>>> + use<> {
        let mut uri = self.origin.clone().into_parts();
        uri.path_and_query = request.uri().path_and_query().cloned().or(uri.path_and_query);
        *request.uri_mut() = Uri::from_parts(uri).expect("the origin has a scheme and an authority");
        request.headers_mut().insert(USER_AGENT, self.user_agent.clone());
        let response = self.sender.send_request(request);
        async move { Ok(response.await?.map(Body::new)) }
    }
}
