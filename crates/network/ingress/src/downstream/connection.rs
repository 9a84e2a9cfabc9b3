//! Serves one client connection, from its first byte to its end.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use http::{Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::access_log::{AccessRecord, RequestLine};
use crate::downstream::client_info::ClientInfo;
use crate::downstream::response_progress::StreamExecutor;
use crate::downstream::transport::Transport;
use crate::guard::head::{MAX_FIELDS, MAX_HEAD_BYTES, RequestRejection};
use crate::guard::{ConnectionState, RequestGuard};
use crate::memory_bounds::{CLIENT_BUFFER, HTTP2_WINDOW};
use crate::message::response_body::ResponseBody;
use crate::request_handler::{EndpointUpgrade, RequestHandler, UpgradeSlot, error_text};

/// The maximum number of concurrent requests on an HTTP/2 connection.
const MAX_STREAMS: u32 = 128;
/// How often to ping an HTTP/2 client.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// How long to read after an early response. Closing a socket with unread data sends a
/// reset, which can discard the response before the client reads it.
const LINGER: Duration = Duration::from_secs(30);
/// A client that pauses for so long has stopped sending.
const LINGER_PAUSE: Duration = Duration::from_secs(5);

/// What all connections share.
#[derive(Clone)]
pub(crate) struct ConnectionContext {
    pub(crate) handler: Arc<RequestHandler>,
    /// When canceled, running requests finish and idle connections close.
    pub(crate) finish: CancellationToken,
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<ResponseBody>, Infallible>> + Send>>;

/// Serves a connection to its end.
pub(crate) async fn serve(context: ConnectionContext, transport: Transport, client: ClientInfo) {
    let mut guard = RequestGuard::new(transport);
    let finish = context.finish.clone();
    let http2 = tokio::select! {
        http2 = guard.is_http2() => http2,
        () = finish.cancelled_owned() => return,
    };
    // Boxed separately, so that a connection takes only the memory that its protocol needs.
    if http2 {
        Box::pin(serve_http2(context, guard, client)).await;
    } else {
        Box::pin(serve_http1(context, guard, client)).await;
    }
}

/// Handles one request, and tells the guard when it runs and whether an upgrade was refused.
fn handle_request(
    handler: &Arc<RequestHandler>,
    shared: &Arc<ConnectionState>,
    upgrade_slot: &Arc<UpgradeSlot>,
    client: ClientInfo,
    request: Request<Incoming>,
) -> ResponseFuture {
    let handler = Arc::clone(handler);
    let shared = Arc::clone(shared);
    let upgrade_slot = Arc::clone(upgrade_slot);
    // This must precede hyper's next read, so that invalid data after this request cannot abort it.
    let running = shared.start_request();
    let request = Box::new(request);
    Box::pin(async move {
        let http1 = request.version() != Version::HTTP_2;
        let mut response = handler.handle(request, client, &upgrade_slot).await;
        if http1 && response.status() != StatusCode::SWITCHING_PROTOCOLS {
            shared.refuse_upgrade();
        }
        if response.status() == StatusCode::MISDIRECTED_REQUEST {
            shared.misdirected.notify_one();
        }
        response.body_mut().set_running_request(running);
        Ok(response)
    })
}

async fn serve_http1(context: ConnectionContext, guard: RequestGuard, client: ClientInfo) {
    let handler = Arc::clone(&context.handler);
    let shared = Arc::clone(guard.shared());
    let upgrade_slot = Arc::new(UpgradeSlot::default());
    let service = {
        let handler = Arc::clone(&context.handler);
        let upgrade_slot = Arc::clone(&upgrade_slot);
        let client = client.clone();
        service_fn(move |request| handle_request(&handler, &shared, &upgrade_slot, client.clone(), request))
    };
    let mut builder = http1::Builder::new();
    builder.max_buf_size(CLIENT_BUFFER).header_read_timeout(None);
    builder.max_headers(MAX_FIELDS).title_case_headers(true);
    let mut connection = builder.serve_connection(TokioIo::new(guard), service);
    let is_finished = tokio::select! {
        biased;
        _ = poll_fn(|task| connection.poll_without_shutdown(task)) => true,
        () = context.finish.cancelled_owned() => false,
    };
    if !is_finished {
        Pin::new(&mut connection).graceful_shutdown();
        // An error here also means that the connection has ended.
        let _ = poll_fn(|task| connection.poll_without_shutdown(task)).await;
    }
    let parts = connection.into_parts();
    let mut guard = parts.io.into_inner();
    let upstream = upgrade_slot.lock().unwrap_or_else(PoisonError::into_inner).take();
    match (upstream, guard.rejection()) {
        (Some(upstream), _) => {
            guard.pass_everything(&parts.read_buf);
            Box::pin(relay_upgraded(guard, upstream)).await;
        }
        (None, Some(rejection)) => Box::pin(send_rejection(&handler, guard, client, rejection)).await,
        // The response was sent before the client had sent its whole request.
        (None, None) if guard.has_unread_data() => drop(timeout(LINGER, Box::pin(linger(&mut guard))).await),
        // The connection may be closed already.
        (None, None) => drop(guard.shutdown().await),
    }
}

async fn serve_http2(context: ConnectionContext, guard: RequestGuard, client: ClientInfo) {
    let shared = Arc::clone(guard.shared());
    let upgrade_slot = Arc::new(UpgradeSlot::default());
    let state = Arc::clone(&shared);
    let service = {
        let handler = Arc::clone(&context.handler);
        service_fn(move |request| handle_request(&handler, &shared, &upgrade_slot, client.clone(), request))
    };
    let mut builder = http2::Builder::new(StreamExecutor);
    builder.timer(TokioTimer::new()).keep_alive_interval(PING_INTERVAL).max_concurrent_streams(MAX_STREAMS);
    builder.max_header_list_size(u32::try_from(MAX_HEAD_BYTES).unwrap_or(u32::MAX));
    builder.initial_connection_window_size(HTTP2_WINDOW).initial_stream_window_size(HTTP2_WINDOW);
    builder.max_send_buf_size(CLIENT_BUFFER);
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(guard), service));
    let finish = context.finish.cancelled_owned();
    let should_stop = async {
        tokio::select! {
            () = finish => {}
            () = state.misdirected.notified() => {}
            // A client that only answers pings would stay connected forever.
            () = state.wait_until_idle() => {}
        }
    };
    let outcome = tokio::select! {
        outcome = connection.as_mut() => outcome,
        () = should_stop => {
            connection.as_mut().graceful_shutdown();
            // Requests that the client sent before it saw the GOAWAY are served. A client that
            // ignores it is disconnected.
            tokio::select! {
                outcome = connection.as_mut() => outcome,
                () = state.wait_until_idle() => Ok(()),
            }
        }
    };
    if let Err(error) = outcome {
        tracing::debug!(%error, "an HTTP/2 connection failed");
    }
}

/// Relays the bytes of an upgraded connection until either side ends.
async fn relay_upgraded(mut guard: RequestGuard, upgrade: EndpointUpgrade) {
    let Ok(upstream) = upgrade.stream.await else { return };
    let mut upstream = TokioIo::new(upstream);
    if let Err(error) = tokio::io::copy_bidirectional(&mut guard, &mut upstream).await {
        tracing::debug!(%error, "an upgraded connection failed");
    }
    drop(upgrade.lease);
}

/// Responds with the reason, then closes the connection so that the client can read it.
async fn send_rejection(
    handler: &RequestHandler,
    mut guard: RequestGuard,
    client: ClientInfo,
    rejection: RequestRejection,
) {
    let scheme = if client.has_tls() { "https" } else { "http" };
    let unknown_request =
        RequestLine { client: client.text(), method: "-", scheme, host: "-", path: "", version: "-" };
    let mut record = AccessRecord::new(&handler.log, &unknown_request);
    record.set_status(rejection.status);
    record.set_reason(rejection.reason);
    let respond = async {
        guard.write_all(rejection_response(rejection).as_bytes()).await?;
        linger(&mut guard).await
    };
    // An error means that the client is gone.
    let _ = timeout(LINGER, respond).await;
}

/// Half-closes the connection, and discards what still arrives for a while.
async fn linger(guard: &mut RequestGuard) -> io::Result<()> {
    guard.shutdown().await?;
    guard.pass_everything(&[]);
    let mut scratch = vec![0; CLIENT_BUFFER];
    while timeout(LINGER_PAUSE, guard.read(&mut scratch)).await?? > 0 {}
    Ok(())
}

/// The whole response to an invalid request.
fn rejection_response(rejection: RequestRejection) -> String {
    let status = StatusCode::from_u16(rejection.status).unwrap_or(StatusCode::BAD_REQUEST);
    let body = error_text(status, rejection.reason);
    format!(
        "HTTP/1.1 {} {}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        status.as_u16(),
        status.canonical_reason().unwrap_or("Error"),
        body.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_a_whole_response() {
        expect_test::expect![[r#"
            HTTP/1.1 431 Request Header Fields Too Large
            Content-Type: text/plain; charset=utf-8
            Content-Length: 58
            Connection: close

            431 Request Header Fields Too Large: the head is too long
        "#]]
        .assert_eq(
            &rejection_response(RequestRejection { status: 431, reason: "the head is too long" })
                .replace("\r\n", "\n"),
        );
    }
}
