//! The TCP server. It answers the queries of a connection in order, each with a length prefix. Each
//! tenant has a share of the connections, and the idle timeout is shorter when many are open.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use crate::resolver::{Resolver, Transport};

/// The maximum number of connections.
pub(crate) const MAX_CONNECTIONS: usize = 1024;
/// How long to wait for the next query, or for the client to accept a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The idle timeout while more than a third of the connections is in use.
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
    let limit = SharedLimit::new("DNS connections", MAX_CONNECTIONS, TenantShare::Half);
    let connections = TaskTracker::new();
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, peer)) => {
                let client = peer.ip();
                let tenant = resolver.tenants.tenant_of(client, limit.held());
                let Ok(permit) = limit.try_take(&tenant, 1) else { continue };
                let connection = ClientConnection {
                    stream,
                    client,
                    resolver: Arc::clone(&resolver),
                    limit: limit.clone(),
                };
                let stop = stop.clone();
                connections.spawn(async move { stop.run_until_cancelled(connection.serve(permit)).await });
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
    client: IpAddr,
    resolver: Arc<Resolver>,
    limit: SharedLimit,
}

impl ClientConnection {
    /// Serves until the client closes the connection, is too slow, sends an invalid message, or exceeds its share.
    async fn serve(mut self, mut permit: SharePermit) {
        while let Ok(Some(query)) = self.read_query().await {
            // The permit is taken anew, because the client's namespace may have become known.
            drop(permit);
            let tenant = self.resolver.tenants.tenant_of(self.client, self.limit.held());
            let Ok(renewed) = self.limit.try_take(&tenant, 1) else { return };
            permit = renewed;
            let Some(answer) = self.resolver.answer(&query, Transport::Tcp, self.client).await else {
                return;
            };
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
        if self.limit.held() > MAX_CONNECTIONS / 3 { BUSY_IDLE_TIMEOUT } else { IDLE_TIMEOUT }
    }
}

#[cfg(test)]
mod tests {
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
