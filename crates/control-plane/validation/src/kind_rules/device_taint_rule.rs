//! DeviceTaintRules.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::{device_taint, device_taint_rule};

use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of DeviceTaintRules.
pub(crate) struct DeviceTaintRule;

impl Validation for DeviceTaintRule {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let taint = FieldRef::in_object(object, device_taint_rule::spec::TAINT);
        let mut errors = Vec::new();
        taint.at(device_taint::KEY).require(name::qualified, &mut errors);
        taint.at(device_taint::VALUE).validate(name::label_value, &mut errors);
        taint.at(device_taint::EFFECT).require_one_of(&["NoExecute", "NoSchedule", "None"], &mut errors);
        errors
    }
}
