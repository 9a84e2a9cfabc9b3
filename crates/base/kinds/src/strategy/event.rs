//! Events.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::{name, time};
use xebec_model::event::involved_object;
use xebec_model::field::{Field, Text};
use xebec_model::{event, object};

use crate::field_ref::FieldRef;
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The maximum length of short fields in an Event with `eventTime`.
const MAX_BYTES: usize = 128;
/// The maximum length of its message.
const MAX_MESSAGE_BYTES: usize = 1024;

const SELECTABLE_FIELDS: [Field<Object, Text>; 10] = [
    event::REASON,
    event::TYPE,
    event::REPORTING_COMPONENT,
    involved_object::KIND,
    involved_object::NAMESPACE,
    involved_object::NAME,
    involved_object::UID,
    involved_object::API_VERSION,
    involved_object::RESOURCE_VERSION,
    involved_object::FIELD_PATH,
];

/// The strategy of core Events.
pub(crate) struct Event;

impl Strategy for Event {
    /// Clients derive it from the name of the object, such as the role `system:node`.
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
    }

    fn counts_for_generation(&self, _field: &str) -> bool {
        false
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let involved = FieldRef::in_object(object, involved_object::NAMESPACE);
        let event_namespace = object.namespace();
        let has_event_time = !FieldRef::in_object(object, event::EVENT_TIME).is_empty();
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
            "source" => Some(component(object).to_owned()),
            _ => selected_text(object, field, &SELECTABLE_FIELDS),
        }
    }

    fn columns(&self, event: &Object, now: i64) -> Vec<Column> {
        let (first, last) = first_and_last_seen(event);
        let count =
            event::series::COUNT.find(event).or_else(|| event::COUNT.find(event)).filter(|count| *count > 0);
        vec![
            Column::new("LAST SEEN", time::age(last, now)),
            Column::new("TYPE", event::TYPE.get(event)),
            Column::new("REASON", event::REASON.get(event)),
            Column::new("OBJECT", involved(event)),
            Column::wide("SUBOBJECT", involved_object::FIELD_PATH.get(event)),
            Column::wide("SOURCE", source(event)),
            Column::new("MESSAGE", event::MESSAGE.get(event).trim()),
            Column::wide("FIRST SEEN", time::age(first, now)),
            Column::wide("COUNT", count.unwrap_or(1).to_string()),
            Column::wide("NAME", event.name()),
        ]
    }
}

/// An Event with `eventTime` must name its reporter and the action.
fn validate_report(event: &Object, errors: &mut Vec<FieldError>) {
    FieldRef::in_object(event, event::REPORTING_COMPONENT).require(name::qualified, errors);
    for field in [event::REPORTING_INSTANCE, event::ACTION, event::REASON] {
        let field = FieldRef::in_object(event, field);
        field.require_value(errors);
        validate_length(&field, MAX_BYTES, errors);
    }
    validate_length(&FieldRef::in_object(event, event::MESSAGE), MAX_MESSAGE_BYTES, errors);
}

fn validate_length(field: &FieldRef<'_, Text>, max: usize, errors: &mut Vec<FieldError>) {
    if field.text().len() > max {
        errors.push(field.invalid(&format!("can have at most {max} characters")));
    }
}

/// The times of the first and the last occurrence.
fn first_and_last_seen<'a>(event: &'a Object) -> (&'a str, &'a str) {
    let pick = |times: [&'a str; 3]| times.into_iter().find(|time| !time.is_empty()).unwrap_or_default();
    let first_timestamp = event::FIRST_TIMESTAMP.text(event);
    let first = pick([
        first_timestamp,
        event::EVENT_TIME.text(event),
        object::metadata::CREATION_TIMESTAMP.text(event),
    ]);
    let last = pick([
        event::series::LAST_OBSERVED_TIME.text(event),
        event::LAST_TIMESTAMP.text(event),
        first_timestamp,
    ]);
    (first, if last.is_empty() { first } else { last })
}

fn involved(event: &Object) -> String {
    let kind = involved_object::KIND.get(event).to_lowercase();
    format!("{kind}/{}", involved_object::NAME.get(event))
}

fn component(event: &Object) -> &str {
    event::source::COMPONENT.non_empty(event).unwrap_or_else(|| event::REPORTING_COMPONENT.get(event))
}

fn source(event: &Object) -> String {
    let component = component(event);
    match event::source::HOST.non_empty(event).unwrap_or_else(|| event::REPORTING_INSTANCE.get(event)) {
        "" => component.to_owned(),
        host => format!("{component}, {host}"),
    }
}
