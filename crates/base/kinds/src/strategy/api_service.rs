//! APIServices.

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{ConditionStatus, api_service, api_service_spec as spec, condition, service_reference};

use crate::resource::{Column, Strategy};

/// The strategy of APIServices.
pub(crate) struct ApiService;

impl Strategy for ApiService {
    fn default_fields(&self, object: &mut Object) {
        if let Some(service) = spec::SERVICE.find_mut(api_service::SPEC.ensure(object)) {
            service_reference::PORT.set_default(service, 443);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let service = match api_service::spec::service::NAME.get(object) {
            "" => "Local".to_owned(),
            name => format!("{}/{name}", api_service::spec::service::NAMESPACE.get(object)),
        };
        let available = condition::get(object, "Available");
        let status = condition::STATUS.json(available).and_then(Value::as_str).unwrap_or("Unknown");
        let is_available = condition::STATUS.is(available, ConditionStatus::True);
        let available = match condition::REASON.find(available) {
            Some(reason) if !is_available => format!("{status} ({reason})"),
            _ => status.to_owned(),
        };
        vec![Column::new("SERVICE", service), Column::new("AVAILABLE", available)]
    }
}
