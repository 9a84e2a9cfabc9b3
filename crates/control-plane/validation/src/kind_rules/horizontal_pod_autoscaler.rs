//! HorizontalPodAutoscalers.

mod scaling_rules;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::{
    horizontal_pod_autoscaler as hpa, horizontal_pod_autoscaler_spec as spec, replication_controller,
};

use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of HorizontalPodAutoscalers.
pub(crate) struct HorizontalPodAutoscaler;

impl Validation for HorizontalPodAutoscaler {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, hpa::SPEC);
        let mut errors = Vec::new();
        spec.at(spec::scale_target_ref::KIND).require_value(&mut errors);
        spec.at(spec::scale_target_ref::NAME).require_value(&mut errors);
        let version = spec.at(spec::scale_target_ref::API_VERSION);
        if !version.text().contains('/')
            && spec.get(spec::scale_target_ref::KIND) != replication_controller::KIND.name
        {
            errors.push(version.invalid("apiVersion must specify API group, such as apps/v1"));
        }
        scaling_rules::validate(&spec, &mut errors);
        let max = spec.at(spec::MAX_REPLICAS);
        if max.int().unwrap_or_default() < 1 {
            errors.push(max.invalid("must be greater than 0"));
        } else if max.int() < spec.at(spec::MIN_REPLICAS).int() {
            errors.push(max.invalid("must be greater than or equal to `minReplicas`"));
        }
        errors
    }
}
