//! Speaks HTTP/1.1 or HTTP/2 to an endpoint, with or without TLS.
//!
//! A connection carries one request at a time, also in HTTP/2, so the limit on connections bounds the memory of requests.

use std::net::SocketAddr;

use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio_util::either::Either;
use tokio_util::task::AbortOnDropHandle;

use super::endpoint_connections::MAX_RESPONSE_HEAD_BYTES;
use super::endpoint_stream::{EndpointTransport, StreamOwner};
use crate::guard::head::MAX_FIELDS;
use crate::message::request_body::RequestBody;

/// The sending side of a connection to an endpoint. Dropping it closes the socket, which hyper would keep for as
/// long as the endpoint does not read an abandoned upload.
#[derive(Debug)]
pub(crate) enum RequestSender {
    Http1 { sender: http1::SendRequest<RequestBody>, _task: AbortOnDropHandle<()> },
    Http2 { sender: http2::SendRequest<RequestBody>, _owner: StreamOwner },
}

impl RequestSender {
    pub(super) async fn handshake(
        stream: EndpointTransport,
        endpoint: SocketAddr,
        http2_owner: Option<StreamOwner>,
    ) -> hyper::Result<Self> {
        let stream = TokioIo::new(stream);
        if let Some(owner) = http2_owner {
            let bytes = MAX_RESPONSE_HEAD_BYTES as u32;
            let mut builder = http2::Builder::new(TokioExecutor::new());
            builder.initial_stream_window_size(bytes).initial_connection_window_size(bytes);
            builder.max_header_list_size(bytes).max_send_buf_size(MAX_RESPONSE_HEAD_BYTES);
            let (sender, connection) = builder.handshake(stream).await?;
            tokio::spawn(drive(connection, endpoint));
            return Ok(Self::Http2 { sender, _owner: owner });
        }
        let (sender, connection) = lenient_http1().handshake(stream).await?;
        let task = tokio::spawn(drive(connection.with_upgrades(), endpoint));
        Ok(Self::Http1 { sender, _task: AbortOnDropHandle::new(task) })
    }

    pub(super) fn is_closed(&self) -> bool {
        match self {
            Self::Http1 { sender, .. } => sender.is_closed(),
            Self::Http2 { sender, .. } => sender.is_closed(),
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        match self {
            Self::Http1 { sender, .. } => sender.is_ready(),
            Self::Http2 { sender, .. } => sender.is_ready(),
        }
    }

    pub(super) async fn ready(&mut self) -> hyper::Result<()> {
        match self {
            Self::Http1 { sender, .. } => sender.ready().await,
            Self::Http2 { sender, .. } => sender.ready().await,
        }
    }

    pub(super) fn try_send_request(
        &mut self,
        request: Request<RequestBody>,
    ) -> impl Future<Output = Result<Response<Incoming>, TrySendError<Request<RequestBody>>>> {
        match self {
            Self::Http1 { sender, .. } => Either::Left(sender.try_send_request(request)),
            Self::Http2 { sender, .. } => Either::Right(sender.try_send_request(request)),
        }
    }
}

/// Accepts the sloppy responses that nginx or Traefik accept. hyper writes each anew, so no client sees the flaws.
fn lenient_http1() -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder
        .max_buf_size(MAX_RESPONSE_HEAD_BYTES)
        .max_headers(MAX_FIELDS)
        .title_case_headers(true)
        .allow_spaces_after_header_name_in_responses(true)
        .allow_obsolete_multiline_headers_in_responses(true)
        .ignore_invalid_headers_in_responses(true);
    builder
}

/// Ends with its connection. The request on it gets the error too.
async fn drive(connection: impl Future<Output = hyper::Result<()>>, endpoint: SocketAddr) {
    if let Err(error) = connection.await {
        tracing::debug!(%endpoint, %error, "a connection to an endpoint failed");
    }
}
