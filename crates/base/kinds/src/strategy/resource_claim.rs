//! ResourceClaims and their templates, and the DeviceClasses and ResourceSlices that they draw on.

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::field::{Field, Part, Text};
use xebec_model::resource_slice::spec as slice;
use xebec_model::{
    AllocationMode, DeviceToleration, ExactDeviceRequest, ResourceClaimSpec, device_request,
    device_request_allocation_result, device_toleration, exact_device_request, resource_claim,
    resource_claim_spec, resource_claim_template, resource_claim_template_spec,
};

use super::cell_format::or_none;
use super::defaults::{set_default_if_zero, set_empty_status};
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The strategy of ResourceClaims.
pub(crate) struct ResourceClaim;

impl Strategy for ResourceClaim {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        default_spec(resource_claim::SPEC.ensure(object));
        for result in resource_claim::status::allocation::devices::RESULTS.items_mut(object) {
            device_request_allocation_result::TOLERATIONS.items_mut(result).for_each(default_toleration);
        }
    }

    fn columns(&self, claim: &Object, _now: i64) -> Vec<Column> {
        let states = [
            ("deleted", claim.is_terminating()),
            ("allocated", resource_claim::status::ALLOCATION.is_set(claim)),
            ("reserved", resource_claim::status::RESERVED_FOR.is_set(claim)),
        ];
        let states: Vec<&str> =
            states.into_iter().filter_map(|(state, holds)| holds.then_some(state)).collect();
        vec![Column::new("STATE", if states.is_empty() { "pending".to_owned() } else { states.join(",") })]
    }
}

/// The strategy of ResourceClaimTemplates.
pub(crate) struct ResourceClaimTemplate;

impl Strategy for ResourceClaimTemplate {
    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) =
            resource_claim_template_spec::SPEC.find_mut(resource_claim_template::SPEC.ensure(object))
        {
            default_spec(spec);
        }
    }
}

/// The fields of a ResourceSlice that are columns, and that selectors may use.
pub const SLICE_FIELDS: [Field<Object, Text>; 3] = [slice::NODE_NAME, slice::DRIVER, slice::pool::NAME];

/// The strategy of ResourceSlices.
pub(crate) struct ResourceSlice;

impl Strategy for ResourceSlice {
    fn selectable_field(&self, slice: &Object, field: &str) -> Option<String> {
        selected_text(slice, field, &SLICE_FIELDS)
    }

    fn columns(&self, slice: &Object, _now: i64) -> Vec<Column> {
        let [node, driver, pool] = SLICE_FIELDS.map(|field| or_none(field.get(slice)));
        vec![Column::new("NODE", node), Column::new("DRIVER", driver), Column::new("POOL", pool)]
    }
}

fn default_spec(spec: &mut ResourceClaimSpec) {
    for request in resource_claim_spec::devices::REQUESTS.items_mut(spec) {
        if let Some(exactly) = device_request::EXACTLY.find_mut(request) {
            default_request(exactly);
        }
        // A subrequest has the same defaults as an exact request.
        let ranked = device_request::FIRST_AVAILABLE.json_mut(request).and_then(Value::as_array_mut);
        ranked
            .into_iter()
            .flatten()
            .filter(|item| item.is_object())
            .map(Part::from_json_mut)
            .for_each(default_request);
    }
}

fn default_request(request: &mut ExactDeviceRequest) {
    exact_device_request::ALLOCATION_MODE.set_default(request, AllocationMode::ExactCount);
    if exact_device_request::ALLOCATION_MODE.is(request, AllocationMode::ExactCount) {
        set_default_if_zero(request, exact_device_request::COUNT, 1);
    }
    exact_device_request::TOLERATIONS.items_mut(request).for_each(default_toleration);
}

fn default_toleration(toleration: &mut DeviceToleration) {
    device_toleration::OPERATOR.set_default(toleration, "Equal");
}
