//! Requests for devices, and the slices that offer them.

use xebec_apimachinery::error::FieldError;
use xebec_model::{
    AllocationMode, DeviceToleration, ExactDeviceRequest, ResourceSliceSpec, device, device_capacity,
    device_toleration, exact_device_request as request, resource_slice_spec as slice,
};

use crate::field_ref::FieldRef;

pub(super) fn check_request(request: &FieldRef<'_, ExactDeviceRequest>, errors: &mut Vec<FieldError>) {
    if request::ALLOCATION_MODE.is(request.part(), AllocationMode::All) {
        request.at(request::COUNT).forbid("must not be specified when allocationMode is 'All'", errors);
    }
}

pub(super) fn check_toleration(toleration: &FieldRef<'_, DeviceToleration>, errors: &mut Vec<FieldError>) {
    if toleration.get(device_toleration::OPERATOR) == "Exists" {
        toleration.at(device_toleration::VALUE).forbid("must be empty for operator `Exists`", errors);
    }
}

pub(super) fn check_slice(spec: &FieldRef<'_, ResourceSliceSpec>, errors: &mut Vec<FieldError>) {
    spec.at(slice::node_selector::NODE_SELECTOR_TERMS).validate_max_items(1, errors);
    if spec.has(slice::DEVICES) {
        spec.at(slice::SHARED_COUNTERS)
            .forbid("only one of `sharedCounters` or `devices` is allowed", errors);
    }
    let selections =
        [device::ALL_NODES.untyped(), device::NODE_NAME.untyped(), device::NODE_SELECTOR.untyped()];
    for device in spec.items(slice::DEVICES) {
        let given = selections.into_iter().filter_map(|field| device.find(field));
        if !spec.get(slice::PER_DEVICE_NODE_SELECTION) {
            errors.extend(
                given.map(|field| field.forbidden("can only be set if `perDeviceNodeSelection` is true")),
            );
        } else if given.count() != 1 {
            errors.push(device.required("exactly one of `nodeName`, `nodeSelector`, or `allNodes`"));
        }
        if !device.get(device::ALLOW_MULTIPLE_ALLOCATIONS) {
            for (_, capacity) in device.at(device::CAPACITY).entries() {
                capacity
                    .at(device_capacity::REQUEST_POLICY)
                    .forbid("allowMultipleAllocations must be true", errors);
            }
        }
    }
}
