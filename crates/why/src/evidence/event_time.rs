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
