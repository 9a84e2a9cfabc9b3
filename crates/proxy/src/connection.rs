//! The whole state of a TCP connection. The future that serves it only borrows it, so it can stop at any await, and another
//! process can go on.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use tokio::net::TcpStream;
use xebec_service_routes::Endpoint;

use crate::relay::UnsentBytes;
use crate::routes::{BackendConnection, Routes};

pub(crate) struct ProxiedConnection {
    pub(crate) client: TcpStream,
    pub(crate) peer: SocketAddr,
    /// `None` until an endpoint has accepted.
    pub(crate) upstream: Option<(TcpStream, BackendConnection)>,
    /// For the endpoint, and for the client.
    pub(crate) unsent: [UnsentBytes; 2],
}

/// A connection that belongs to no thread.
pub(crate) struct DetachedConnection {
    pub(crate) client: OwnedFd,
    pub(crate) peer: SocketAddr,
    pub(crate) upstream: Option<(OwnedFd, Endpoint)>,
    pub(crate) unsent: [Vec<u8>; 2],
}

impl ProxiedConnection {
    pub(crate) fn new(client: TcpStream, peer: SocketAddr) -> Self {
        Self { client, peer, upstream: None, unsent: Default::default() }
    }

    pub(crate) fn detach(self) -> io::Result<DetachedConnection> {
        let upstream = self
            .upstream
            .map(|(stream, backend)| io::Result::Ok((stream.into_std()?.into(), backend.endpoint)));
        let [to_endpoint, to_client] = self.unsent.map(UnsentBytes::into_vec);
        Ok(DetachedConnection {
            client: self.client.into_std()?.into(),
            peer: self.peer,
            upstream: upstream.transpose()?,
            unsent: [to_endpoint?, to_client?],
        })
    }
}

impl DetachedConnection {
    /// Gives the connection to the current runtime.
    pub(crate) fn attach(self, routes: &Routes) -> io::Result<ProxiedConnection> {
        let upstream = self.upstream.map(|(socket, endpoint)| {
            io::Result::Ok((TcpStream::from_std(socket.into())?, routes.backend(endpoint).track_connection()))
        });
        Ok(ProxiedConnection {
            client: TcpStream::from_std(self.client.into())?,
            peer: self.peer,
            upstream: upstream.transpose()?,
            unsent: self.unsent.map(UnsentBytes::from),
        })
    }
}
