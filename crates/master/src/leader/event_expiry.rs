//! Deletes Events one hour after they were last seen.

use std::time::Duration;

use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{DeleteOptions, RequestContext, Target};
use xebec_kinds::resource_table;
use xebec_model::{event, object};

use crate::leader::LeaderTerm;

const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);
const LIFETIME_SECONDS: i64 = 3600;

/// Deletes expired Events until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    loop {
        Box::pin(sweep(&term)).await;
        tokio::time::sleep(EXPIRY_INTERVAL).await;
    }
}

async fn sweep(term: &LeaderTerm) {
    let api = &term.context.api;
    let context = RequestContext::system("event-expiry", term.number);
    if let Err(error) = api.move_separate_events(&context).await {
        tracing::debug!("failed to migrate events of an earlier version: {error}");
    }
    let row = resource_table::stored_kind(event::KIND);
    let now = term.context.clock.now();
    let state = api.store().state();
    let events = state.list("events", None).filter_map(|(_, _, entry)| decode_entry(entry));
    let expired: Vec<Target> = events
        .filter(|event| is_expired(event, now))
        .map(|event| Target::object(row, event.namespace(), event.name()))
        .collect();
    for target in expired {
        if let Err(error) = api.delete(&context, &target, &DeleteOptions::default()).await {
            tracing::debug!(event = target.name, "failed to delete an expired event: {error}");
        }
    }
}

fn is_expired(event: &Object, now: Timestamp) -> bool {
    let times = [
        event::series::LAST_OBSERVED_TIME.find(event),
        event::LAST_TIMESTAMP.find(event),
        event::EVENT_TIME.find(event),
        object::metadata::CREATION_TIMESTAMP.find(event),
    ];
    // The reporter's clock may be wrong. An Event dated years ago still lives for an hour, and one
    // dated in the future does not live longer.
    let last = times.into_iter().flatten().filter(|time| *time <= now).max();
    last.is_some_and(|last| now.as_second() - last.as_second() > LIFETIME_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_expires_an_hour_after_it_was_last_seen() {
        let now = xebec_api::time::parse("2026-11-24T12:00:00Z").expect("a time");
        let event = |json: &str| Object::from_json(json.as_bytes()).expect("an object");
        for (json, expired) in [
            (r#"{"lastTimestamp": "2026-11-24T10:59:59Z"}"#, true),
            (r#"{"lastTimestamp": "2026-11-24T11:00:00Z"}"#, false),
            (r#"{"lastTimestamp": null, "eventTime": "2026-11-24T09:00:00.000000Z"}"#, true),
            (
                r#"{"eventTime": "2026-11-24T09:00:00.000000Z", "series": {"lastObservedTime": "2026-11-24T11:30:00.000000Z"}}"#,
                false,
            ),
            (r#"{"metadata": {"creationTimestamp": "2026-11-24T09:00:00Z"}}"#, true),
            (
                r#"{"lastTimestamp": "2020-01-01T00:00:00Z", "metadata": {"creationTimestamp": "2026-11-24T11:30:00Z"}}"#,
                false,
            ),
            (
                r#"{"lastTimestamp": "2099-01-01T00:00:00Z", "metadata": {"creationTimestamp": "2026-11-24T09:00:00Z"}}"#,
                true,
            ),
            ("{}", false),
        ] {
            assert_eq!(is_expired(&event(json), now), expired, "{json}");
        }
    }
}
