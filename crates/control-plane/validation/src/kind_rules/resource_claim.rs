//! ResourceClaims and their templates, and the DeviceClasses and ResourceSlices that they draw on.

mod device_requests;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::resource_claim::SLICE_FIELDS;
use xebec_model::{device_class, object, resource_claim, resource_claim_template};

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of ResourceClaims.
pub(crate) struct ResourceClaim;

impl Validation for ResourceClaim {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        device_requests::validate(&FieldRef::in_object(object, resource_claim::spec::DEVICES))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[object::SPEC])
    }
}

/// The validation of ResourceClaimTemplates.
pub(crate) struct ResourceClaimTemplate;

impl Validation for ResourceClaimTemplate {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        device_requests::validate(&FieldRef::in_object(object, resource_claim_template::spec::spec::DEVICES))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[object::SPEC])
    }
}

/// The validation of DeviceClasses.
pub(crate) struct DeviceClass;

impl Validation for DeviceClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        device_requests::validate_selectors(
            &FieldRef::in_object(object, device_class::spec::SELECTORS),
            &mut errors,
        );
        errors
    }
}

/// The validation of ResourceSlices.
pub(crate) struct ResourceSlice;

impl Validation for ResourceSlice {
    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &SLICE_FIELDS)
    }
}
