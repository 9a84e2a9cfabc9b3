//! ResourceClaims and their templates, and the DeviceClasses and ResourceSlices that they draw on.

mod device_requests;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::cell_format::cell;
use super::defaults::{items_mut, map_mut, set_default, set_empty_status, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of ResourceClaims.
pub(crate) struct ResourceClaim;

impl Strategy for ResourceClaim {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            default_spec(spec);
        }
        let status = map_mut(object.as_map_mut(), "status");
        let devices =
            status.and_then(|status| map_mut(status, "allocation")).and_then(|it| map_mut(it, "devices"));
        if let Some(devices) = devices {
            items_mut(devices, "results").for_each(default_tolerations);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        device_requests::validate(&FieldRef::field(object, "spec").key("devices"))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_fixed_spec(new, old)
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("STATE")] }
    }

    fn cells(&self, claim: &Object, _now: i64) -> Vec<String> {
        let has = |field| claim.get(&["status", field]).is_some();
        let states = [
            ("deleted", claim.is_terminating()),
            ("allocated", has("allocation")),
            ("reserved", has("reservedFor")),
        ];
        let states: Vec<&str> =
            states.into_iter().filter_map(|(state, holds)| holds.then_some(state)).collect();
        vec![if states.is_empty() { "pending".to_owned() } else { states.join(",") }]
    }
}

/// The strategy of ResourceClaimTemplates.
pub(crate) struct ResourceClaimTemplate;

impl Strategy for ResourceClaimTemplate {
    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object).and_then(|spec| map_mut(spec, "spec")) {
            default_spec(spec);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        device_requests::validate(&FieldRef::field(object, "spec").key("spec").key("devices"))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_fixed_spec(new, old)
    }
}

/// The strategy of DeviceClasses.
pub(crate) struct DeviceClass;

impl Strategy for DeviceClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        device_requests::validate_selectors(&FieldRef::field(object, "spec"), &mut errors);
        errors
    }
}

/// The strategy of ResourceSlices.
pub(crate) struct ResourceSlice;

impl Strategy for ResourceSlice {
    fn selectable_field(&self, slice: &Object, field: &str) -> Option<String> {
        let path: Vec<&str> = field.split('.').collect();
        matches!(field, "spec.nodeName" | "spec.driver" | "spec.pool.name")
            .then(|| slice.text(&path).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("NODE"), Column::new("DRIVER"), Column::new("POOL")] }
    }

    fn cells(&self, slice: &Object, _now: i64) -> Vec<String> {
        vec![
            cell(slice, &["spec", "nodeName"]),
            cell(slice, &["spec", "driver"]),
            cell(slice, &["spec", "pool", "name"]),
        ]
    }
}

fn validate_fixed_spec(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    FieldRef::field(new, "spec").validate_immutable(&FieldRef::field(old, "spec"), &mut errors);
    errors
}

fn default_spec(spec: &mut Map<String, Value>) {
    let Some(devices) = map_mut(spec, "devices") else { return };
    for request in items_mut(devices, "requests") {
        if let Some(exactly) = map_mut(request, "exactly") {
            default_request(exactly);
        }
        items_mut(request, "firstAvailable").for_each(default_request);
    }
}

fn default_request(request: &mut Map<String, Value>) {
    set_default(request, "allocationMode", "ExactCount");
    let is_counted = request.get("allocationMode") == Some(&Value::from("ExactCount"));
    if is_counted && request.get("count").and_then(Value::as_i64).unwrap_or_default() == 0 {
        request.insert("count".to_owned(), 1.into());
    }
    default_tolerations(request);
}

fn default_tolerations(parent: &mut Map<String, Value>) {
    items_mut(parent, "tolerations").for_each(|toleration| set_default(toleration, "operator", "Equal"));
}
