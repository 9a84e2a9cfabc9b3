//! Serves watches: one JSON document per line for each event. An error after the response has
//! started is sent as the last event.

use std::convert::Infallible;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};
use serde_json::{Value, json};
use xebec_api::error::{ApiError, Reason};

use super::reply;
use super::represent::Representation;
use crate::{Target, WatchEvent, WatchKind, WatchStream};

/// The response to a watch. An expired revision is reported as an event in the stream, where clients
/// expect it.
pub(super) fn respond(
    opened: Result<WatchStream, ApiError>,
    target: Target,
    representation: impl Fn() -> Representation + Send + 'static,
) -> Result<Response, ApiError> {
    let body = match opened {
        Ok(events) => Body::from_stream(lines(events, target, representation)),
        Err(error) if error.reason == Reason::Expired => Body::from(line("ERROR", &reply::status(&error))),
        Err(error) => return Err(error),
    };
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::OK;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Ok(response)
}

fn lines(
    events: WatchStream,
    target: Target,
    representation: impl Fn() -> Representation + Send + 'static,
) -> impl Stream<Item = Result<Bytes, Infallible>> + Send {
    let mut first = true;
    events.map(move |event| {
        let line = match event {
            Ok(event) => event_line(event, &target, &representation(), std::mem::take(&mut first)),
            Err(error) => line("ERROR", &reply::status(&error)),
        };
        Ok(line)
    })
}

fn event_line(event: WatchEvent, target: &Target, representation: &Representation, first: bool) -> Bytes {
    let bookmark = event.kind == WatchKind::Bookmark;
    let kind = match event.kind {
        WatchKind::Added => "ADDED",
        WatchKind::Modified => "MODIFIED",
        WatchKind::Deleted => "DELETED",
        WatchKind::Bookmark => "BOOKMARK",
    };
    line(kind, &representation.event(target, event.object, first, bookmark))
}

fn line(kind: &str, object: &Value) -> Bytes {
    let mut text = json!({"type": kind, "object": object}).to_string();
    text.push('\n');
    text.into()
}
