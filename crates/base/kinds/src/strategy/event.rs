//! Events.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::event::involved_object;
use xebec_model::field::{Field, Text};
use xebec_model::{event, object};

use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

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
    fn counts_for_generation(&self, _field: &str) -> bool {
        false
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
