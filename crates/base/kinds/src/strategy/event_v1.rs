//! Events of `events.k8s.io`, which are stored as core Events. Some fields have other names.

use xebec_apimachinery::object::Object;
use xebec_model::event_v1::regarding;
use xebec_model::field::{Field, Json, Text};
use xebec_model::{event, event_v1, object};

use super::event::Event;
use crate::field_selector::selected_text;
use crate::resource::{Column, StoredForm, Strategy};

/// A top-level field of an Event.
pub type EventField = Field<Object, Json>;

/// Fields with another name in core Events.
pub const RENAMED_FIELDS: [(EventField, EventField); 7] = [
    (event_v1::REGARDING.untyped(), event::INVOLVED_OBJECT.untyped()),
    (event_v1::NOTE.untyped(), event::MESSAGE.untyped()),
    (event_v1::REPORTING_CONTROLLER.untyped(), event::REPORTING_COMPONENT.untyped()),
    (event_v1::DEPRECATED_SOURCE.untyped(), event::SOURCE.untyped()),
    (event_v1::DEPRECATED_FIRST_TIMESTAMP.untyped(), event::FIRST_TIMESTAMP.untyped()),
    (event_v1::DEPRECATED_LAST_TIMESTAMP.untyped(), event::LAST_TIMESTAMP.untyped()),
    (event_v1::DEPRECATED_COUNT.untyped(), event::COUNT.untyped()),
];

const SELECTABLE_FIELDS: [Field<Object, Text>; 10] = [
    event_v1::REASON,
    event_v1::TYPE,
    event_v1::REPORTING_CONTROLLER,
    regarding::KIND,
    regarding::NAMESPACE,
    regarding::NAME,
    regarding::UID,
    regarding::API_VERSION,
    regarding::RESOURCE_VERSION,
    regarding::FIELD_PATH,
];

/// How these Events are stored.
pub(crate) const STORED: StoredForm = StoredForm { group: "", plural: "events", encode, decode };

/// The strategy of Events of `events.k8s.io`.
pub(crate) struct EventV1;

impl Strategy for EventV1 {
    fn counts_for_generation(&self, _field: &str) -> bool {
        false
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &SELECTABLE_FIELDS)
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let mut stored = object.clone();
        encode(&mut stored);
        Event.columns(&stored, now)
    }
}

/// Converts an Event of `events.k8s.io` to a core Event.
fn encode(object: &mut Object) {
    object::API_VERSION.set(object, "v1");
    for (field, core) in RENAMED_FIELDS {
        rename(object, field, core);
    }
}

/// Converts a core Event to one of `events.k8s.io`.
fn decode(object: &mut Object) {
    object::API_VERSION.set(object, "events.k8s.io/v1");
    for (field, core) in RENAMED_FIELDS {
        rename(object, core, field);
    }
}

fn rename(object: &mut Object, from: EventField, to: EventField) {
    if let Some(value) = from.remove(object).filter(|value| !value.is_null()) {
        to.set(object, value);
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;
    use crate::resource_table;

    fn object(value: Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn event() -> Object {
        object(
            json!({"apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": {"name": "a", "namespace": "default"},
            "regarding": {"kind": "Pod", "namespace": "default", "name": "web"}, "reason": "Started", "note": "It runs",
            "type": "Normal", "action": "Starting", "eventTime": "2026-11-24T09:59:00.000000Z",
            "reportingController": "example.com/runner", "reportingInstance": "runner-1"}),
        )
    }

    #[test]
    fn events_convert_between_both_versions() {
        let mut core = event();
        encode(&mut core);
        let expected = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "a", "namespace": "default"},
            "involvedObject": {"kind": "Pod", "namespace": "default", "name": "web"}, "reason": "Started",
            "message": "It runs", "type": "Normal", "action": "Starting", "eventTime": "2026-11-24T09:59:00.000000Z",
            "reportingComponent": "example.com/runner", "reportingInstance": "runner-1"});
        assert_eq!(core.clone().into_value(), expected);
        decode(&mut core);
        assert_eq!(core, event());
        let mut older = object(json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "b"},
            "source": {"component": "kubelet"}, "firstTimestamp": "2026-11-24T09:00:00Z",
            "lastTimestamp": "2026-11-24T09:30:00Z", "count": 7}));
        decode(&mut older);
        let row = resource_table::find("events.k8s.io", "events").expect("a row");
        assert_eq!(row.unknown_fields(&older), Ok(Vec::new()));
        assert_eq!(older.get(&["deprecatedCount"]), Some(&json!(7)));
        assert_eq!(EventV1.columns(&older, 1_795_514_400)[0].cell, "30m");
    }
}
