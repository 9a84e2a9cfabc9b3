//! Events of `events.k8s.io`, which are stored as core Events. Some fields have other names.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::event_v1::{EventField, RENAMED_FIELDS};
use xebec_model::{event_series, event_v1, object};

use crate::Validation;
use crate::field_ref::FieldRef;

/// Immutable fields. Only `series` counts repetitions.
const IMMUTABLE_FIELDS: [EventField; 13] = [
    event_v1::REGARDING.untyped(),
    event_v1::RELATED.untyped(),
    event_v1::REASON.untyped(),
    event_v1::NOTE.untyped(),
    event_v1::TYPE.untyped(),
    event_v1::ACTION.untyped(),
    event_v1::EVENT_TIME.untyped(),
    event_v1::REPORTING_CONTROLLER.untyped(),
    event_v1::REPORTING_INSTANCE.untyped(),
    event_v1::DEPRECATED_SOURCE.untyped(),
    event_v1::DEPRECATED_FIRST_TIMESTAMP.untyped(),
    event_v1::DEPRECATED_LAST_TIMESTAMP.untyped(),
    event_v1::DEPRECATED_COUNT.untyped(),
];

/// The validation of Events of `events.k8s.io`. The rules of core Events apply too.
pub(crate) struct EventV1;

impl Validation for EventV1 {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, object::metadata::NAME)
            .validate_unless_empty(name::dns_subdomain, &mut errors);
        let time = FieldRef::in_object(object, event_v1::EVENT_TIME);
        time.require_value(&mut errors);
        FieldRef::in_object(object, event_v1::TYPE).require_one_of(&["Normal", "Warning"], &mut errors);
        for (field, _) in RENAMED_FIELDS.iter().filter(|(field, _)| field.name().starts_with("deprecated")) {
            let field = FieldRef::in_object(object, *field);
            if !field.is_empty() && field.int() != Some(0) {
                errors.push(field.invalid("needs to be unset"));
            }
        }
        validate_series(object, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if event_v1::SERIES.json(new) != event_v1::SERIES.json(old) {
            validate_series(new, &mut errors);
        }
        for field in IMMUTABLE_FIELDS {
            let new = FieldRef::in_object(new, field);
            let old = FieldRef::in_object(old, field);
            if ![&new, &old].iter().all(|field| field.is_empty() || field.int() == Some(0)) {
                new.validate_immutable(&old, &mut errors);
            }
        }
        errors
    }
}

fn validate_series(object: &Object, errors: &mut Vec<FieldError>) {
    let series = FieldRef::in_object(object, event_v1::SERIES);
    if !series.is_set() {
        return;
    }
    let count = series.at(event_series::COUNT);
    let time = series.at(event_series::LAST_OBSERVED_TIME);
    if count.int().unwrap_or_default() < 2 {
        errors.push(count.invalid("should be at least 2"));
    }
    time.require_value(errors);
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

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

    fn format_errors(errors: &[FieldError]) -> String {
        errors.iter().map(|e| format!("{}: {}\n", e.field, e.message)).collect()
    }

    #[test]
    fn new_events_need_a_time_and_no_deprecated_fields() {
        assert_eq!(format_errors(&EventV1.validate(&event())), "");
        let mut invalid = event();
        invalid.set(&["eventTime"], Value::Null);
        invalid.set(&["type"], "Error");
        invalid.set(&["deprecatedCount"], 3);
        invalid.set(&["series"], json!({"count": 1}));
        expect![[r#"
            eventTime: Required value
            type: Unsupported value: "Error": supported values: "Normal", "Warning"
            deprecatedCount: Invalid value: 3: needs to be unset
            series.count: Invalid value: 1: should be at least 2
            series.lastObservedTime: Required value
        "#]]
        .assert_eq(&format_errors(&EventV1.validate(&invalid)));
    }

    #[test]
    fn only_the_series_of_an_event_may_change() {
        let mut later = event();
        later.set(&["series"], json!({"count": 2, "lastObservedTime": "2026-11-24T10:00:00.000000Z"}));
        assert_eq!(format_errors(&EventV1.validate_update(&later, &event())), "");
        later.set(&["note"], "It does not");
        expect![[r#"
            note: Invalid value: "It does not": field is immutable
        "#]]
        .assert_eq(&format_errors(&EventV1.validate_update(&later, &event())));
    }
}
