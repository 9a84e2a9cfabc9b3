//! Accepts the connections of a port, as many as the limit for all ports allows.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::downstream::client_slots::ConnectionLoad;
use crate::downstream::connection::{ConnectionContext, serve};
use crate::downstream::reception::{ReceivedConnection, Reception};
use crate::keepalive::enable_keepalive;

/// The accept backlog.
const BACKLOG: u32 = 4096;
/// How long to wait after `accept` failed, mostly for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// What the connections of all ports share.
#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) context: ConnectionContext,
    pub(crate) connections: TaskTracker,
    /// Aborts all connections.
    pub(crate) abort: CancellationToken,
    /// Closes the sockets.
    pub(crate) stop: CancellationToken,
}

/// Opens a socket, even if connections of an earlier process still exist.
pub(crate) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    enable_keepalive(&socket);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

impl Listener {
    /// Accepts until `stop`. The table knows the socket as `pod_port`.
    pub(crate) async fn run(self, socket: TcpListener, pod_port: u16) {
        // In this order, so that a port without clients holds no slot.
        let next = async || {
            Ok::<_, io::Error>((socket.accept().await?, self.context.handler.client_slots.take().await))
        };
        while let Some(accepted) = self.stop.run_until_cancelled(next()).await {
            match accepted {
                Ok(((stream, peer), slot)) => {
                    // An IPv6 socket shows IPv4 clients in another form.
                    let peer = peer.ip().to_canonical();
                    let context = self.context.clone();
                    let abort = self.abort.clone();
                    self.connections.spawn(async move {
                        abort
                            .run_until_cancelled_owned(serve_until_dismissed(context, stream, peer, pod_port))
                            .await;
                        drop(slot);
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

async fn serve_until_dismissed(shared: ConnectionContext, stream: TcpStream, peer: IpAddr, pod_port: u16) {
    let load = ConnectionLoad::default();
    let finish = shared.finish.child_token();
    let context = ConnectionContext { handler: Arc::clone(&shared.handler), finish: finish.clone() };
    tokio::select! {
        biased;
        () = serve_client(context, stream, peer, pod_port, load.clone()) => {}
        () = shared.handler.client_slots.dismiss_when_needed(&load, &finish) => {
            tracing::debug!(%peer, "aborted an idle connection to make room");
        }
    }
}

async fn serve_client(
    context: ConnectionContext,
    stream: TcpStream,
    peer: IpAddr,
    pod_port: u16,
    load: ConnectionLoad,
) {
    let received = Box::pin(Reception::new(&context.handler, pod_port).receive(stream, peer, load)).await;
    match received {
        Ok(ReceivedConnection { transport, client, relay: None }) => serve(context, transport, client).await,
        Ok(ReceivedConnection { transport, client, relay: Some(relay) }) => {
            Box::pin(relay.run(&context.handler, transport, &client)).await
        }
        Err(error) => tracing::debug!(%peer, %error, "closed a new connection"),
    }
}
