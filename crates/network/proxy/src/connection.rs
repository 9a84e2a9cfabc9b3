//! The whole state of a TCP connection. The future that serves it only borrows it, so it can stop at any await, and another
//! process can go on.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use tokio::net::TcpStream;
use xebec_service_routes::Endpoint;

use crate::forward::reset;
use crate::relay::{BothDirections, UnsentBytes};
use crate::routes::{BackendConnection, Routes};

pub(crate) struct ProxiedConnection {
    pub(crate) client: TcpStream,
    pub(crate) peer: SocketAddr,
    /// `None` until an endpoint has accepted.
    pub(crate) upstream: Option<UpstreamConnection>,
    pub(crate) unsent: BothDirections<UnsentBytes>,
}

/// The proxy's connection to an endpoint.
pub(crate) struct UpstreamConnection<S = TcpStream> {
    pub(crate) stream: S,
    pub(crate) backend: BackendConnection,
}

/// A connection that belongs to no thread.
pub(crate) struct DetachedConnection {
    pub(crate) client: OwnedFd,
    pub(crate) peer: SocketAddr,
    pub(crate) upstream: Option<DetachedUpstream>,
    pub(crate) unsent: BothDirections<Vec<u8>>,
}

pub(crate) struct DetachedUpstream {
    pub(crate) socket: OwnedFd,
    pub(crate) endpoint: Endpoint,
}

impl ProxiedConnection {
    pub(crate) fn new(client: TcpStream, peer: SocketAddr) -> Self {
        Self { client, peer, upstream: None, unsent: Default::default() }
    }

    /// Ends both sides so that neither takes its data for complete.
    pub(crate) fn reset(self) {
        reset(&self.client);
        if let Some(upstream) = &self.upstream {
            reset(&upstream.stream);
        }
    }

    pub(crate) fn detach(self) -> io::Result<DetachedConnection> {
        let upstream = self.upstream.map(|UpstreamConnection { stream, backend }| {
            io::Result::Ok(DetachedUpstream { socket: stream.into_std()?.into(), endpoint: backend.endpoint })
        });
        Ok(DetachedConnection {
            client: self.client.into_std()?.into(),
            peer: self.peer,
            upstream: upstream.transpose()?,
            unsent: BothDirections {
                for_endpoint: self.unsent.for_endpoint.into_vec()?,
                for_client: self.unsent.for_client.into_vec()?,
            },
        })
    }
}

impl DetachedConnection {
    /// Gives the connection to the current runtime.
    pub(crate) fn attach(self, routes: &Routes) -> io::Result<ProxiedConnection> {
        let upstream = self.upstream.map(|DetachedUpstream { socket, endpoint }| {
            let stream = TcpStream::from_std(socket.into())?;
            io::Result::Ok(UpstreamConnection {
                stream,
                backend: routes.backend(endpoint).track_connection(),
            })
        });
        Ok(ProxiedConnection {
            client: TcpStream::from_std(self.client.into())?,
            peer: self.peer,
            upstream: upstream.transpose()?,
            unsent: BothDirections {
                for_endpoint: self.unsent.for_endpoint.into(),
                for_client: self.unsent.for_client.into(),
            },
        })
    }
}
