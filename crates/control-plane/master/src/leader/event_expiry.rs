//! Deletes Events one hour after they were last seen, or earlier if there are too many.
//!
//! As in Kubernetes, an expiry passes no admission and waits for no finalizer.

use std::cmp::Reverse;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;
use xebec_apiserver::RequestContext;
use xebec_host::wakeups::next_tick;
use xebec_model::{event, object};
use xebec_state::{Key, Operation, Precondition, State, Transaction, json_scan};

use crate::leader::LeaderTerm;

const EVENTS: &str = "events";
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);
const LIFETIME_SECONDS: i64 = 3600;
/// A pod's start leaves four Events of 1 KB, which would soon take as much memory as the pods.
const MAX_EVENTS: usize = 100_000;
/// With this many, the next sweep begins early. A busy minute can leave more Events than the limit itself.
const EARLY_SWEEP_EVENTS: usize = MAX_EVENTS + MAX_EVENTS / 5;
const COUNT_INTERVAL: Duration = Duration::from_secs(10);
/// A batch is left for the next sweep if one of its Events has changed.
const EVENTS_PER_TRANSACTION: usize = 128;

/// An Event that has not expired.
struct LiveEvent<'a> {
    namespace: &'a str,
    name: &'a str,
    revision: u64,
    is_warning: bool,
    /// How many Events of its namespace are kept in preference to it.
    place: usize,
}

/// Deletes Events until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    loop {
        Box::pin(sweep(&term)).await;
        wait_for_next_sweep(|| term.context.api.state().count(EVENTS)).await;
    }
}

async fn wait_for_next_sweep(count_events: impl Fn() -> usize) {
    let due = Instant::now() + EXPIRY_INTERVAL;
    loop {
        next_tick(COUNT_INTERVAL).await;
        if Instant::now() >= due || count_events() >= EARLY_SWEEP_EVENTS {
            return;
        }
    }
}

async fn sweep(term: &LeaderTerm) {
    let api = &term.context.api;
    if let Err(error) = api.move_separate_events(&RequestContext::system("event-expiry", term.number)).await {
        tracing::debug!("failed to migrate events of an earlier version: {error}");
    }
    let surplus = find_surplus(&api.state(), term.context.clock.now(), MAX_EVENTS).await;
    for batch in surplus.chunks(EVENTS_PER_TRANSACTION) {
        let delete = |(key, revision): &(Key, u64)| {
            (Precondition::AtRevision(key.clone(), *revision), Operation::Delete(key.clone()))
        };
        let (preconditions, operations) = batch.iter().map(delete).unzip();
        let transaction =
            Transaction { preconditions, operations, fence: Some(term.number), ..Transaction::default() };
        if let Err(error) = api.store().propose(transaction).await {
            return tracing::debug!("failed to delete expired events: {error}");
        }
    }
}

/// The Events to delete, with their revisions: those that have expired, and then those beyond the limit.
/// The namespaces with the most Events lose their oldest, and their warnings last.
async fn find_surplus(state: &State, now: Timestamp, limit: usize) -> Vec<(Key, u64)> {
    let mut surplus = Vec::new();
    let mut alive = Vec::new();
    for (namespace, name, entry) in state.list(EVENTS, None) {
        if is_expired(&entry.value, now) {
            surplus.push((Key::new(EVENTS, namespace, name), entry.revision));
        } else {
            let is_warning = text_at(&entry.value, event::TYPE.path()) == Some("Warning");
            alive.push(LiveEvent { namespace, name, revision: entry.revision, is_warning, place: 0 });
        }
        tokio::task::coop::consume_budget().await;
    }
    for of_namespace in alive.chunk_by_mut(|a, b| a.namespace == b.namespace) {
        of_namespace.sort_unstable_by_key(|event| Reverse((event.is_warning, event.revision)));
        of_namespace.iter_mut().enumerate().for_each(|(place, event)| event.place = place);
    }
    alive.sort_unstable_by_key(|event| event.place);
    let beyond = alive.iter().skip(limit).rev();
    surplus.extend(beyond.map(|event| (Key::new(EVENTS, event.namespace, event.name), event.revision)));
    surplus
}

fn is_expired(event: &[u8], now: Timestamp) -> bool {
    let paths = [
        event::series::LAST_OBSERVED_TIME.path(),
        event::LAST_TIMESTAMP.path(),
        event::EVENT_TIME.path(),
        object::metadata::CREATION_TIMESTAMP.path(),
    ];
    let times = paths.into_iter().filter_map(|path| xebec_apimachinery::time::parse(text_at(event, path)?));
    // The reporter's clock may be wrong. An Event dated years ago still lives for an hour, and one
    // dated in the future does not live longer.
    let last = times.filter(|time| *time <= now).max();
    last.is_some_and(|last| now.as_second() - last.as_second() > LIFETIME_SECONDS)
}

fn text_at<'a>(json: &'a [u8], path: &[&str]) -> Option<&'a str> {
    json_scan::plain_text(json, path.iter().copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_expires_an_hour_after_it_was_last_seen() {
        let now = xebec_apimachinery::time::parse("2026-11-24T12:00:00Z").expect("a time");
        let stored = |json: &str| serde_json::from_str::<xebec_json::Value>(json).expect("JSON").to_string();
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
            assert_eq!(is_expired(stored(json).as_bytes(), now), expired, "{json}");
        }
    }

    #[tokio::test]
    async fn oldest_normal_events_make_room_first() {
        let put = |(name, json): (&str, &'static str)| {
            Operation::Put(Key::new(EVENTS, "default", name), json.into())
        };
        let normal = r#"{"type":"Normal"}"#;
        let warning = r#"{"type":"Warning"}"#;
        let expired = r#"{"lastTimestamp":"2020-01-01T00:00:00Z","type":"Warning"}"#;
        let operations =
            [("e", warning), ("d", normal), ("c", warning), ("b", normal), ("a", expired)].map(put).into();
        let mut state = State::default();
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        for (limit, expected) in [(5, "a"), (4, "a"), (3, "ad"), (1, "adbe")] {
            let surplus = find_surplus(&state, Timestamp::now(), limit).await;
            assert_eq!(surplus.iter().map(|(key, _)| &*key.name).collect::<String>(), expected);
        }
    }

    #[tokio::test]
    async fn a_flood_of_events_costs_only_its_namespace() {
        let put = |(namespace, name)| Operation::Put(Key::new(EVENTS, namespace, name), "{}".into());
        let operations = [("quiet", "a"), ("loud", "b"), ("loud", "c"), ("loud", "d")].map(put).into();
        let mut state = State::default();
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        let surplus = find_surplus(&state, Timestamp::now(), 2).await;
        assert_eq!(surplus.iter().map(|(key, _)| &*key.name).collect::<String>(), "bc");
    }

    #[tokio::test(start_paused = true)]
    async fn too_many_events_bring_the_sweep_forward() {
        for (events, seconds) in [(MAX_EVENTS, 60), (EARLY_SWEEP_EVENTS, 10)] {
            let started_at = Instant::now();
            wait_for_next_sweep(|| events).await;
            assert_eq!(started_at.elapsed().as_secs(), seconds);
        }
    }
}
