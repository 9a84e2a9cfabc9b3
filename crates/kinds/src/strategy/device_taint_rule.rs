//! DeviceTaintRules.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::set_empty_status;
use crate::field_ref::FieldRef;
use crate::resource::Strategy;

/// The strategy of DeviceTaintRules.
pub(crate) struct DeviceTaintRule;

impl Strategy for DeviceTaintRule {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let taint = FieldRef::field(object, "spec").key("taint");
        let mut errors = Vec::new();
        taint.key("key").require(name::qualified, &mut errors);
        taint.key("value").validate(name::label_value, &mut errors);
        taint.key("effect").require_one_of(&["NoExecute", "NoSchedule", "None"], &mut errors);
        errors
    }
}
