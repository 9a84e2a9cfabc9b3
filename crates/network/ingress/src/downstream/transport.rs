//! A client connection, with or without TLS.

use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// The stream of a client connection: plain on the left, TLS on the right.
pub(crate) type Transport = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// Whether HTTP/2 was negotiated in a TLS handshake.
pub(crate) fn has_negotiated_http2(transport: &Transport) -> bool {
    matches!(transport, Either::Right(tls) if tls.get_ref().1.alpn_protocol() == Some(b"h2"))
}
