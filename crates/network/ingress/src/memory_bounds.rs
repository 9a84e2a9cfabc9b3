//! Computes how many connections fit into the pod's memory limit, assuming that every buffer is
//! full in both directions. A connection without a backlog takes only a few KiB.
//!
//! Short responses to an HTTP/2 client that accepts none of them may exceed this until the streams
//! time out (see `response_progress`).

use xebec_ingress_routes::MEMORY_LIMIT_GIB;

use crate::guard::head::MAX_HEAD_BYTES as REQUEST_HEAD;
use crate::message::body_copy::MAX_COPY_BYTES;
use crate::upstream::endpoint_connections::MAX_RESPONSE_HEAD_BYTES as RESPONSE_HEAD;

const KIB: usize = 1024;

/// hyper's read and write buffers for a client. A head that passes the guard must fit.
pub(crate) const CLIENT_BUFFER: usize = REQUEST_HEAD + 8 * KIB;
/// The HTTP/2 flow control window of a stream and of a connection.
pub(crate) const HTTP2_WINDOW: u32 = 256 * 1024;

/// The program, its tables and certificates.
const PROGRAM: usize = 128 * 1024 * KIB;
/// Tasks, timers and hyper's state of a connection.
const STATE: usize = 16 * KIB;
/// rustls buffers: a received record, its plaintext, and data to send.
const TLS: usize = (18 + 16 + 64) * KIB;

/// A request head in the guard, whose buffer doubles when it grows, and two frames of the body: one
/// that was read, and one that waits.
const HTTP1_REQUEST: usize = 2 * REQUEST_HEAD + 2 * CLIENT_BUFFER;
/// The window, and frames in transit.
const HTTP2_REQUEST: usize = HTTP2_WINDOW as usize + 48 * KIB;
/// A response head, the send buffer, and a frame that exceeds it.
const RESPONSE: usize = RESPONSE_HEAD + CLIENT_BUFFER + RESPONSE_HEAD;
/// On the endpoint's side: a frame of the response, the request head, the send buffer, a frame
/// that exceeds it, and the copy of a body for retries and mirrors.
const ENDPOINT: usize = RESPONSE_HEAD + REQUEST_HEAD + RESPONSE_HEAD + CLIENT_BUFFER + MAX_COPY_BYTES + STATE;

/// A client connection and its connection to an endpoint.
const CONNECTION: usize = {
    let request = if HTTP1_REQUEST > HTTP2_REQUEST { HTTP1_REQUEST } else { HTTP2_REQUEST };
    request + RESPONSE + TLS + STATE + ENDPOINT
};

/// The maximum number of client connections. There may be as many to endpoints.
pub(crate) const MAX_CONNECTIONS: usize = (MEMORY_LIMIT_GIB * 1024 * 1024 * KIB - PROGRAM) / CONNECTION;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_of_connections_fit() {
        assert_eq!((CONNECTION / KIB, MAX_CONNECTIONS), (866, 4691));
    }
}
