//! ReplicationControllers, the predecessor of ReplicaSets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::replication_controller::spec;

use super::pod_spec::PodOwner;
use super::pod_template;
use crate::field_ref::FieldRef;
use crate::{Validation, metadata};

/// The validation of ReplicationControllers.
pub(crate) struct ReplicationController;

impl Validation for ReplicationController {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, spec::REPLICAS).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::MIN_READY_SECONDS).validate_not_negative(&mut errors);
        let selector = FieldRef::in_object(object, spec::SELECTOR);
        selector.require_value(&mut errors);
        metadata::validate_labels(&selector, &mut errors);
        let labels = spec::template::metadata::LABELS;
        if !LabelSelector::from_pairs(spec::SELECTOR.get(object)).matches_labels(labels.get(object)) {
            errors.push(
                FieldRef::in_object(object, labels).invalid("`selector` does not match template `labels`"),
            );
        }
        errors.extend(pod_template::validate(
            &FieldRef::in_object(object, spec::TEMPLATE),
            PodOwner::LongRunning,
        ));
        errors
    }
}
