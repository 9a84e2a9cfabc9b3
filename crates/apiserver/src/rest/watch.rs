//! Serves watches: one line of JSON or one protobuf frame for each event. An error after the response has
//! started is sent as the last event.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::header::{CONTENT_TYPE, HeaderValue};
use serde_json::{Value, json};
use xebec_api::error::{ApiError, Reason};
use xebec_api::object::Object;
use xebec_schema::protobuf;

use super::negotiate::{self, ObjectForm};
use super::reply;
use super::represent::Representation;
use crate::open_requests::LazyAnswer;
use crate::store::stored_json::MAX_ADDED_BYTES;
use crate::watch_hub::shared_results::SharedResults;
use crate::{ApiServer, EventBatches, StoredEvent, Target};

/// Encodes the events of one watch.
pub(super) struct EventEncoder {
    server: Arc<ApiServer>,
    target: Target,
    representation: Representation,
    shared: SharedResults,
    is_first: bool,
    is_protobuf: bool,
}

impl EventEncoder {
    pub(super) fn new(
        server: Arc<ApiServer>,
        target: Target,
        representation: Representation,
        is_protobuf: bool,
    ) -> Self {
        let encoding = format!("{:?}", (representation.form, is_protobuf));
        let shared = server.watch_hub().results.join(&target.row, &encoding);
        Self { server, target, representation, shared, is_first: true, is_protobuf }
    }

    /// The response to a watch. An expired revision is reported as an event in the stream, where clients
    /// expect it.
    pub(super) fn respond(self, opened: Result<EventBatches, ApiError>) -> Result<Response, ApiError> {
        let media_type = if self.is_protobuf { protobuf::WATCH_MEDIA_TYPE } else { "application/json" };
        let body = match opened {
            Ok(batches) => self.into_body(batches),
            Err(error) if error.reason == Reason::Expired => Body::from(self.error_frame(&error)),
            Err(error) => return Err(error),
        };
        Ok(([(CONTENT_TYPE, HeaderValue::from_static(media_type))], Extension(LazyAnswer::Stream), body)
            .into_response())
    }

    fn into_body(self, batches: EventBatches) -> Body {
        let chunks = stream::unfold(Some((self, batches)), |open| async move {
            let (mut encoder, mut batches) = open?;
            Some(match batches.next().await?.and_then(|batch| encoder.chunk(&batch)) {
                Ok(chunk) => (chunk, Some((encoder, batches))),
                Err(error) => (encoder.error_frame(&error), None),
            })
        });
        Body::from_stream(chunks.map(Ok::<_, Infallible>))
    }

    /// A batch is one chunk, so that it takes one write to the socket.
    fn chunk(&mut self, batch: &[StoredEvent]) -> Result<Bytes, ApiError> {
        if let [event] = batch {
            return self.next_frame(event);
        }
        let frames = batch.iter().map(|event| self.next_frame(event)).collect::<Result<Vec<_>, _>>()?;
        Ok(frames.concat().into())
    }

    fn next_frame(&mut self, event: &StoredEvent) -> Result<Bytes, ApiError> {
        let is_first = std::mem::take(&mut self.is_first);
        // A Table has ages, and columns only in the first event, so no other watcher can use it.
        if matches!(self.representation.form, ObjectForm::Table(_)) {
            self.representation.now = self.server.settings().clock.now().as_second();
            return self.frame(event, is_first);
        }
        self.shared.event(event, || self.frame(event, is_first))
    }

    fn frame(&self, event: &StoredEvent, is_first: bool) -> Result<Bytes, ApiError> {
        if self.is_protobuf {
            let mut json = Vec::new();
            self.representation.write_event(&mut json, &self.target, event, is_first);
            let object = Object::from_json_lossy(&json).into_value();
            return protobuf_frame(event.kind.as_str(), &object).ok_or_else(negotiate::not_acceptable);
        }
        let mut line = format!(r#"{{"type":"{}","object":"#, event.kind.as_str()).into_bytes();
        if self.representation.form == ObjectForm::Whole {
            line.reserve(event.entry.value.len() + MAX_ADDED_BYTES);
        }
        self.representation.write_event(&mut line, &self.target, event, is_first);
        line.extend_from_slice(b"}\n");
        Ok(line.into())
    }

    fn error_frame(&self, error: &ApiError) -> Bytes {
        if self.is_protobuf {
            return protobuf_frame("ERROR", reply::status(error).json()).unwrap_or_default();
        }
        format!("{}\n", json!({"type": "ERROR", "object": reply::status(error)})).into()
    }
}

fn protobuf_frame(event_type: &str, object: &Value) -> Option<Bytes> {
    protobuf::watch_frame(event_type, object.as_object()?).map(Bytes::from)
}
