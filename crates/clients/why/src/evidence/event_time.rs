//! Reads the time of an event. Clients set different fields.

use xebec_apimachinery::object::Object;
use xebec_model::{event, object};

/// Returns the time of the last occurrence, in RFC 3339 format.
pub fn last_observed_at(event: &Object) -> &str {
    let fields = [
        event::series::LAST_OBSERVED_TIME.untyped(),
        event::LAST_TIMESTAMP.untyped(),
        event::EVENT_TIME.untyped(),
        object::metadata::CREATION_TIMESTAMP.untyped(),
    ];
    fields.into_iter().map(|field| field.text(event)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// Sorts events from the oldest to the newest. Those of one second stay in the order of their writes.
pub fn sort(events: &mut [Object]) {
    events.sort_by_cached_key(|event| {
        (last_observed_at(event).to_owned(), event.resource_version().parse::<u64>().unwrap_or_default())
    });
}
