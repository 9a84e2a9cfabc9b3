//! Serves watches: one line of JSON, one protobuf frame or one WebSocket message for each event. An error after
//! the response has started is sent as the last event.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use http::header::{CONTENT_TYPE, HeaderValue};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_schema::protobuf;

use super::negotiate::{self, ObjectForm};
use super::reply;
use super::represent::Representation;
use super::streams::WatchSocket;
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
    pub(super) fn respond(
        self,
        opened: Result<EventBatches, ApiError>,
        socket: Option<WatchSocket>,
    ) -> Result<Response, ApiError> {
        let media_type = if self.is_protobuf { protobuf::WATCH_MEDIA_TYPE } else { "application/json" };
        let length_bytes = if self.is_protobuf { size_of::<u32>() } else { 0 };
        let batches = match opened {
            Ok(batches) => batches,
            Err(error) if error.reason == Reason::Expired => stream::iter([Err(error)]).boxed(),
            Err(error) => return Err(error),
        };
        let chunks = if socket.is_some() {
            // A message has a length of its own.
            self.into_chunks(one_by_one(batches))
                .map(move |frame| frame.slice(length_bytes.min(frame.len())..))
                .boxed()
        } else {
            self.into_chunks(batches).boxed()
        };
        let body = Body::from_stream(chunks.map(Ok::<_, Infallible>));
        let headers = [(CONTENT_TYPE, HeaderValue::from_static(media_type))];
        Ok((headers, Extension(LazyAnswer::Stream), socket.map(Extension), body).into_response())
    }

    /// A batch is one chunk, so that it takes one write to the socket.
    fn into_chunks(self, batches: EventBatches) -> impl Stream<Item = Bytes> {
        stream::unfold(Some((self, batches)), |open| async move {
            let (mut encoder, mut batches) = open?;
            Some(match batches.next().await?.and_then(|batch| encoder.chunk(&batch)) {
                Ok(chunk) => (chunk, Some((encoder, batches))),
                Err(error) => (encoder.error_frame(&error), None),
            })
        })
    }

    fn chunk(&mut self, batch: &[StoredEvent]) -> Result<Bytes, ApiError> {
        if let [only] = batch {
            return self.next_frame(only);
        }
        let frames: Result<Vec<_>, _> = batch.iter().map(|event| self.next_frame(event)).collect();
        Ok(frames?.concat().into())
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

/// The same events, each in a batch of its own.
fn one_by_one(batches: EventBatches) -> EventBatches {
    batches.map_ok(|batch| stream::iter(batch).map(|event| Ok(vec![event]))).try_flatten().boxed()
}
