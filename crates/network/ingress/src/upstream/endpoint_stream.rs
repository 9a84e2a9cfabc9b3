//! A socket to an endpoint together with its slot under the connection limit. They stay together
//! when hyper releases the socket for an upgrade.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use crate::short_writes::poll_write_joined;

/// Plain on the left, TLS on the right.
pub(crate) type EndpointTransport = Either<EndpointStream, Box<TlsStream<EndpointStream>>>;

/// The socket and its slot.
#[derive(Debug)]
pub(crate) struct EndpointStream {
    stream: TcpStream,
    _slot: OwnedSemaphorePermit,
    owner: Option<oneshot::Sender<()>>,
}

/// Its stream fails when this is dropped.
pub(crate) type StreamOwner = oneshot::Receiver<()>;

impl EndpointStream {
    pub(crate) fn new(stream: TcpStream, slot: OwnedSemaphorePermit) -> Self {
        Self { stream, _slot: slot, owner: None }
    }

    pub(super) fn tie_to_owner(&mut self) -> StreamOwner {
        let (sender, owner) = oneshot::channel();
        self.owner = Some(sender);
        owner
    }

    fn socket(&mut self, context: &mut Context<'_>) -> io::Result<Pin<&mut TcpStream>> {
        if self.owner.as_mut().is_some_and(|owner| owner.poll_closed(context).is_ready()) {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for EndpointStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.get_mut().socket(context)?.poll_read(context, buffer)
    }
}

impl AsyncWrite for EndpointStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().socket(context)?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        poll_write_joined(self.get_mut().socket(context)?, context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
