//! Defaults of ResourceClaims and ResourceClaimTemplates.

use serde_json::{Map, Value};
use xebec_api::object::Object;

use super::defaults::{items_mut, map_mut, set_default, set_empty_status, spec};
use crate::resource::Strategy;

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
}

/// The strategy of ResourceClaimTemplates.
pub(crate) struct ResourceClaimTemplate;

impl Strategy for ResourceClaimTemplate {
    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object).and_then(|spec| map_mut(spec, "spec")) {
            default_spec(spec);
        }
    }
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
