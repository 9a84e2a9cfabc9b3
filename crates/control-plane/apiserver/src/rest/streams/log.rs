//! `log`: the output of a container as plain text or over a WebSocket, sent in chunks as it arrives.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use http::header::CONTENT_TYPE;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_rpc::v1;

use super::StreamRequest;
use super::socket::{self, StreamProtocols};
use crate::ApiServer;
use crate::open_requests::LazyAnswer;
use crate::pod_streams;
use crate::request::option_parsing::invalid;

const PROTOCOLS: StreamProtocols =
    StreamProtocols { websocket: &["binary.k8s.io", "base64.binary.k8s.io"], spdy: &[] };

pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    if stream.request.method() != http::Method::GET {
        return Err(bad_request("logs require the GET method"));
    }
    let logs = pod_streams::logs(server, &stream.context, options(&stream)?).await?;
    if socket::requests(&stream.request, socket::WEBSOCKET) {
        let buffers = server.open_requests().begin_buffer(&stream.context.user);
        let upgrade = socket::upgrade(stream.request, &PROTOCOLS, buffers)?;
        // An empty message says that the log is open.
        let messages = stream::iter([Ok(Bytes::new())]).chain(logs.flat_map(body_chunks));
        return Ok(upgrade.open_for_output(messages));
    }
    let body = Body::from_stream(logs.flat_map(body_chunks));
    Ok(([(CONTENT_TYPE, "text/plain")], Extension(LazyAnswer::Stream), body).into_response())
}

/// An error after the response has started truncates the body. A refusal is sent as the last line.
fn body_chunks(chunk: Result<Bytes, ApiError>) -> impl Stream<Item = std::io::Result<Bytes>> {
    let (text, end) = match chunk {
        Ok(text) => (Some(text), None),
        Err(error) if matches!(error.reason, Reason::Forbidden | Reason::Unauthorized) => {
            (Some(format!("{}\n", error.message).into()), Some(error))
        }
        Err(error) => (None, Some(error)),
    };
    let end = stream::iter(end).then(|error| async move {
        // Lets the pending data be sent first: an error in the body discards it.
        tokio::task::yield_now().await;
        Err(std::io::Error::other(error.message))
    });
    stream::iter(text.map(Ok)).chain(end)
}

fn options(stream: &StreamRequest) -> Result<v1::LogsRequest, ApiError> {
    let query = &stream.query;
    let number_u32 = |name: &str| -> Result<Option<u32>, ApiError> {
        Ok(query.number(name)?.map(|number| u32::try_from(number).unwrap_or(u32::MAX)))
    };
    if query.has("sinceSeconds") && query.has("sinceTime") {
        return Err(invalid(
            "sinceSeconds",
            "Forbidden: at most one of `sinceTime` or `sinceSeconds` may be specified",
        ));
    }
    let limit_bytes = query.number("limitBytes")?;
    let since_seconds = number_u32("sinceSeconds")?;
    for (name, value) in [("limitBytes", limit_bytes), ("sinceSeconds", since_seconds.map(u64::from))] {
        if value == Some(0) {
            return Err(invalid(name, "Invalid value: 0: must be greater than 0"));
        }
    }
    Ok(v1::LogsRequest {
        namespace: stream.target.namespace.clone(),
        pod: stream.target.name.clone(),
        container: query.get("container").to_owned(),
        follow: query.flag("follow"),
        previous: query.flag("previous"),
        tail_lines: number_u32("tailLines")?,
        since_seconds,
        timestamps: query.flag("timestamps"),
        limit_bytes,
        since_time: query.get("sinceTime").to_owned(),
        ..v1::LogsRequest::default()
    })
}
