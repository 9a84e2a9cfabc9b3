//! The HTTP/2 server of a master's peer port.
//!
//! Every heartbeat passes through it. It takes no type parameter, so that its code is generated in this crate, which
//! the tests optimize.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tonic::service::{InterceptorLayer, Routes};
use tonic::transport::{Error, Server};
use tonic::{Request, Status};

/// Only frees the connections of lost masters. A caller that waits for an answer sends its own pings.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

/// Passes a request on, or refuses it before its message is read.
pub type RequestGuard = Arc<dyn Fn(Request<()>) -> Result<Request<()>, Status> + Send + Sync>;

/// What a peer port serves.
pub struct PeerPortServer {
    /// The services.
    pub routes: Routes,
    /// Sees every request first.
    pub guard: RequestGuard,
    /// The most concurrent requests of one connection.
    pub max_streams: u32,
}

impl PeerPortServer {
    /// Takes connections until `stop`, and returns once all have ended.
    pub fn serve(
        self,
        connections: BoxStream<'static, io::Result<TlsStream<TcpStream>>>,
        stop: CancellationToken,
    ) -> BoxFuture<'static, Result<(), Error>> {
        let Self { routes, guard, max_streams } = self;
        let server = Server::builder()
            .layer(InterceptorLayer::new(move |request| guard(request)))
            .max_concurrent_streams(max_streams)
            .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
            .add_routes(routes);
        Box::pin(server.serve_with_incoming_shutdown(connections, stop.cancelled_owned()))
    }
}
