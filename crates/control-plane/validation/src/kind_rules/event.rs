//! Events.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_model::event;
use xebec_model::event::involved_object;
use xebec_model::field::Text;

use crate::Validation;
use crate::field_ref::FieldRef;

/// The maximum length of short fields in an Event with `eventTime`.
const MAX_BYTES: usize = 128;
/// The maximum length of its message.
const MAX_MESSAGE_BYTES: usize = 1024;

/// The validation of core Events.
pub(crate) struct Event;

impl Validation for Event {
    /// Clients derive it from the name of the object, such as the role `system:node`.
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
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
