//! Records Kubernetes Events for a master. A repeated Event increases its count. Many that
//! differ only in their message are combined ([`EventAggregator`]). Events are best effort: a failed
//! write is not repeated.

mod aggregator;
pub(crate) mod webhook_failures;

use std::borrow::Cow;
use std::sync::Arc;

use jiff::Timestamp;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{ApiServer, RequestContext, Target};
use xebec_controllers::EventRecord;
use xebec_controllers::message::shorten;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::event::{COUNT, LAST_TIMESTAMP, MESSAGE};
use xebec_state::Key;

use self::aggregator::{COMBINED_PREFIX, EventAggregator, digest};

/// How much of the involved object's name is part of the Event's name.
const MAX_STEM_CHARS: usize = 230;
/// The minimum interval between two writes of the same Event.
const MIN_WRITE_INTERVAL_SECONDS: i64 = 1;

/// Writes Events through the API.
pub(crate) struct EventRecorder {
    api: Arc<ApiServer>,
    aggregator: EventAggregator,
}

impl EventRecorder {
    pub(crate) fn new(api: Arc<ApiServer>) -> Self {
        Self { api, aggregator: EventAggregator::default() }
    }

    /// Records an Event, or increases its count.
    pub(crate) async fn record(&self, context: &RequestContext, event: &EventRecord) {
        if let Err(error) = Box::pin(self.write(context, event)).await {
            tracing::debug!(reason = event.reason, "failed to record an event: {error}");
        }
    }

    async fn write(&self, context: &RequestContext, event: &EventRecord) -> Result<(), ApiError> {
        let api = &self.api;
        let now = self.api.settings().clock.now();
        let row = resource_table::stored_kind(xebec_model::event::KIND);
        let namespace =
            if event.involved.namespace.is_empty() { "default" } else { &event.involved.namespace };
        let event = combine_if_frequent(&self.aggregator, event, now);
        let name = name(&event);
        let target = Target::object(row, namespace, &name);
        let stored = api.store().state().get(&Key::new("events", namespace, &name)).and_then(decode_entry);
        let Some(mut stored) = stored else {
            let new = object(&event, namespace, &name, &rfc3339(now));
            return match api.create(context, &target, new).await {
                Err(error) if error.reason != Reason::AlreadyExists => Err(error),
                _ => Ok(()),
            };
        };
        let last = LAST_TIMESTAMP.find(&stored).unwrap_or_default();
        if now.as_second() - last.as_second() < MIN_WRITE_INTERVAL_SECONDS {
            return Ok(());
        }
        let count = COUNT.find(&stored).unwrap_or(1);
        COUNT.set(&mut stored, count + 1);
        MESSAGE.set(&mut stored, shorten(&event.message));
        LAST_TIMESTAMP.set(&mut stored, now);
        api.update(context, &target, stored).await.map(drop)
    }
}

/// The Event to write: the original, or one that stands for many similar ones.
fn combine_if_frequent<'a>(
    event_aggregator: &EventAggregator,
    event: &'a EventRecord,
    now: Timestamp,
) -> Cow<'a, EventRecord> {
    if !event_aggregator.should_aggregate(event, now) {
        return Cow::Borrowed(event);
    }
    let message = format!("{COMBINED_PREFIX}{}", event.message);
    Cow::Owned(EventRecord { message, ..event.clone() })
}

/// The Event's name. Equal Events about the same object have the same name, so that a repetition
/// finds the first.
fn name(event: &EventRecord) -> String {
    let message = if event.message.starts_with(COMBINED_PREFIX) { COMBINED_PREFIX } else { &event.message };
    let hash = digest(&[&event.involved.uid, &event.reason, message, event.component]);
    let stem: String = event.involved.name.to_lowercase().chars().take(MAX_STEM_CHARS).collect();
    // Some names, such as `system:node`, are not valid in an Event's name.
    let stem = stem.replace(|c: char| !(c.is_ascii_alphanumeric() || c == '-' || c == '.'), "-");
    format!("{stem}.{}", hex::encode(hash))
}

fn object(event: &EventRecord, namespace: &str, name: &str, now: &str) -> Object {
    let involved = &event.involved;
    Object::from_typed(&json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"namespace": namespace, "name": name},
        "involvedObject": {
            "apiVersion": involved.api_version, "kind": involved.kind,
            "namespace": involved.namespace, "name": involved.name, "uid": involved.uid,
        },
        "type": event.kind.as_str(), "reason": event.reason, "message": shorten(&event.message),
        "source": {"component": event.component},
        "reportingComponent": event.component, "reportingInstance": "",
        "firstTimestamp": now, "lastTimestamp": now, "count": 1,
    }))
}
