//! The TCP server. It answers the queries of a connection in order, each with a length prefix. The
//! number of connections is bounded, and the idle timeout is shorter when most are in use.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::resolver::{Resolver, Transport};

/// The maximum number of connections.
pub(crate) const MAX_CONNECTIONS: usize = 512;
/// How long to wait for the next query, or for the client to accept a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The idle timeout while three quarters of the connections are in use.
const BUSY_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The largest query. Real ones have less than 300 bytes.
const MAX_QUERY_BYTES: u16 = 4096;
/// How long to wait after `accept` failed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Opens the port and disables Nagle's algorithm, which accepted sockets inherit. Otherwise the
/// second of two pipelined responses would wait until the first is acknowledged.
///
/// # Errors
/// The address is not available.
pub(crate) async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    setsockopt(&listener, sockopt::TcpNoDelay, &true)?;
    Ok(listener)
}

/// Serves until `stop`, then closes all connections.
pub(crate) async fn serve(listener: TcpListener, resolver: Arc<Resolver>, stop: CancellationToken) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let connections = TaskTracker::new();
    let next = async || {
        let slot = Arc::clone(&slots).acquire_owned().await.map_err(io::Error::other)?;
        Ok::<_, io::Error>((listener.accept().await?.0, slot))
    };
    while let Some(accepted) = stop.run_until_cancelled(next()).await {
        match accepted {
            Ok((stream, slot)) => {
                let connection = ClientConnection { stream, resolver: Arc::clone(&resolver), slot };
                let stop = stop.clone();
                connections.spawn(async move { stop.run_until_cancelled(connection.serve()).await });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    connections.close();
    connections.wait().await;
}

struct ClientConnection {
    stream: TcpStream,
    resolver: Arc<Resolver>,
    slot: OwnedSemaphorePermit,
}

impl ClientConnection {
    /// Serves until the client closes the connection, is too slow, or sends an invalid message.
    async fn serve(mut self) {
        while let Ok(Some(query)) = self.read_query().await {
            let Some(answer) = self.resolver.answer(&query, Transport::Tcp).await else { return };
            // A response always fits the length prefix.
            let Ok(length) = u16::try_from(answer.len()) else { return };
            let framed = [&length.to_be_bytes(), &*answer].concat();
            match timeout(self.idle_timeout(), self.stream.write_all(&framed)).await {
                Ok(Ok(())) => {}
                _ => return,
            }
        }
    }

    /// Reads the next query. Returns `None` if it is too long.
    async fn read_query(&mut self) -> io::Result<Option<Vec<u8>>> {
        let idle_timeout = self.idle_timeout();
        let read = async {
            let length = self.stream.read_u16().await?;
            if length > MAX_QUERY_BYTES {
                return Ok(None);
            }
            let mut query = vec![0; length.into()];
            self.stream.read_exact(&mut query).await?;
            Ok(Some(query))
        };
        timeout(idle_timeout, read).await?
    }

    fn idle_timeout(&self) -> Duration {
        let free = self.slot.semaphore().available_permits();
        if free < MAX_CONNECTIONS / 4 { BUSY_IDLE_TIMEOUT } else { IDLE_TIMEOUT }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[tokio::test]
    async fn accepted_sockets_have_no_delay() {
        let listener = listen(SocketAddr::new(IpAddr::from([127, 0, 0, 1]), 0)).await.expect("a port");
        let client = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
        let (stream, _) = listener.accept().await.expect("accepted");
        assert!(stream.nodelay().expect("the socket option is readable"));
        drop(client);
    }
}
