//! Reads the time of an event. Clients set different fields.

use xebec_api::object::Object;

/// Returns the time of the last occurrence, in RFC 3339 format.
pub fn last_observed_at(event: &Object) -> &str {
    let paths: [&[&str]; 4] = [
        &["series", "lastObservedTime"],
        &["lastTimestamp"],
        &["eventTime"],
        &["metadata", "creationTimestamp"],
    ];
    paths.into_iter().map(|path| event.text(path)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// Sorts events from the oldest to the newest. Those of one second stay in the order of their writes.
pub fn sort(events: &mut [Object]) {
    events.sort_by_cached_key(|event| {
        (last_observed_at(event).to_owned(), event.resource_version().parse::<u64>().unwrap_or_default())
    });
}
