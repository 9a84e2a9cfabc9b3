//! Events.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_api::time;

use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The maximum length of short fields in an Event with `eventTime`.
const MAX_BYTES: usize = 128;
/// The maximum length of its message.
const MAX_MESSAGE_BYTES: usize = 1024;

/// The strategy of core Events.
pub(crate) struct Event;

impl Strategy for Event {
    fn counts_for_generation(&self, _field: &str) -> bool {
        false
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let involved = FieldRef::field(object, "involvedObject").key("namespace");
        let event_namespace = object.namespace();
        let has_event_time = !FieldRef::field(object, "eventTime").is_empty();
        let is_valid = match involved.text() {
            // Events about cluster-scoped objects are in the namespace `default`.
            "" => event_namespace == "default" || (has_event_time && event_namespace == "kube-system"),
            namespace => has_event_time || namespace == event_namespace,
        };
        let mut errors = Vec::new();
        if !is_valid {
            errors.push(involved.invalid("does not match event.namespace"));
        }
        if has_event_time {
            validate_report(object, &mut errors);
        }
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        match field {
            "reason" | "type" | "reportingComponent" => Some(object.text(&[field]).to_owned()),
            "source" => Some(match object.text(&["source", "component"]) {
                "" => object.text(&["reportingComponent"]).to_owned(),
                component => component.to_owned(),
            }),
            _ => {
                let name = field.strip_prefix("involvedObject.")?;
                let known =
                    ["kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath"];
                known.contains(&name).then(|| object.text(&["involvedObject", name]).to_owned())
            }
        }
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("LAST SEEN"),
                Column::new("TYPE"),
                Column::new("REASON"),
                Column::new("OBJECT"),
                Column::wide("SUBOBJECT"),
                Column::wide("SOURCE"),
                Column::new("MESSAGE"),
                Column::wide("FIRST SEEN"),
                Column::wide("COUNT"),
                Column::wide("NAME"),
            ]
        }
    }

    fn cells(&self, event: &Object, now: i64) -> Vec<String> {
        let (first, last) = first_and_last_seen(event);
        let count = event
            .get(&["series", "count"])
            .or_else(|| event.get(&["count"]))
            .and_then(Value::as_i64)
            .filter(|count| *count > 0);
        vec![
            time::age(last, now),
            event.text(&["type"]).to_owned(),
            event.text(&["reason"]).to_owned(),
            involved(event),
            event.text(&["involvedObject", "fieldPath"]).to_owned(),
            source(event),
            event.text(&["message"]).trim().to_owned(),
            time::age(first, now),
            count.unwrap_or(1).to_string(),
            event.name().to_owned(),
        ]
    }
}

/// An Event with `eventTime` must name its reporter and the action.
fn validate_report(event: &Object, errors: &mut Vec<FieldError>) {
    FieldRef::field(event, "reportingComponent").require(name::qualified, errors);
    for field in ["reportingInstance", "action", "reason"] {
        let field = FieldRef::field(event, field);
        if field.is_empty() {
            errors.push(field.required(""));
        }
        validate_length(&field, MAX_BYTES, errors);
    }
    validate_length(&FieldRef::field(event, "message"), MAX_MESSAGE_BYTES, errors);
}

fn validate_length(field: &FieldRef<'_>, max: usize, errors: &mut Vec<FieldError>) {
    if field.text().len() > max {
        errors.push(field.invalid(&format!("can have at most {max} characters")));
    }
}

/// The times of the first and the last occurrence.
fn first_and_last_seen(event: &Object) -> (&str, &str) {
    let pick = |paths: [&[&str]; 3]| {
        let found = paths.iter().find(|path| !event.text(path).is_empty());
        found.map(|path| event.text(path)).unwrap_or_default()
    };
    let first = pick([&["firstTimestamp"], &["eventTime"], &["metadata", "creationTimestamp"]]);
    let last = pick([&["series", "lastObservedTime"], &["lastTimestamp"], &["firstTimestamp"]]);
    (first, if last.is_empty() { first } else { last })
}

fn involved(event: &Object) -> String {
    let kind = event.text(&["involvedObject", "kind"]).to_lowercase();
    format!("{kind}/{}", event.text(&["involvedObject", "name"]))
}

fn source(event: &Object) -> String {
    let component = match event.text(&["source", "component"]) {
        "" => event.text(&["reportingComponent"]),
        component => component,
    };
    match event.text(&["source", "host"]) {
        "" => component.to_owned(),
        host => format!("{component}, {host}"),
    }
}
