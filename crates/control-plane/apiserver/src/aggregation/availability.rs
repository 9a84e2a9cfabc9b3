//! The `Available` condition of an APIService, with the reasons of Kubernetes. This module is pure.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::api_service::status::CONDITIONS;
use xebec_model::{Condition, ConditionStatus, condition};
use xebec_validation::validation_of;

use super::API_SERVICES;
use crate::outbound::EndpointError;

pub(super) struct Availability {
    is_available: bool,
    reason: &'static str,
    message: String,
}

impl Availability {
    pub(super) fn local() -> Self {
        Self { is_available: true, reason: "Local", message: "Local APIServices are always available".into() }
    }

    pub(super) fn passed() -> Self {
        Self { is_available: true, reason: "Passed", message: "all checks passed".into() }
    }

    pub(super) fn failed(reason: &'static str, message: String) -> Self {
        Self { is_available: false, reason, message }
    }

    /// The condition of an invalid APIService, which an earlier release may have stored.
    pub(super) fn from_violations(service: &Object) -> Option<Self> {
        let violation = validation_of(resource_table::by_storage_name(API_SERVICES)?)
            .validate(service)
            .into_iter()
            .next()?;
        Some(Self::failed("Invalid", format!("{}: {}", violation.field, violation.message)))
    }

    /// The APIService with this condition, or `None` if it has it already. Other conditions stay.
    pub(super) fn applied_to(&self, service: &Object, now: Timestamp) -> Option<Object> {
        let (own, others): (Vec<_>, Vec<_>) =
            CONDITIONS.get(service).partition(|it| condition::TYPE.get(it) == "Available");
        let status = ConditionStatus::from(self.is_available);
        let current = own.first().filter(|current| condition::STATUS.is(current, status));
        if current.is_some_and(|current| {
            condition::REASON.get(current) == self.reason && condition::MESSAGE.get(current) == self.message
        }) {
            return None;
        }
        let since = current.map_or_else(
            || rfc3339(now).into(),
            |current| condition::LAST_TRANSITION_TIME.untyped().get(current).clone(),
        );
        let condition = Condition::from(json!({"type": "Available", "status": status,
            "lastTransitionTime": since, "reason": self.reason, "message": self.message}));
        let mut updated = service.clone();
        CONDITIONS.set(&mut updated, [vec![&condition], others].concat());
        Some(updated)
    }
}

impl From<EndpointError> for Availability {
    fn from(error: EndpointError) -> Self {
        let reason = match error {
            EndpointError::ServiceNotFound(_) => "ServiceNotFound",
            EndpointError::UnknownPort { .. } => "ServicePortError",
            EndpointError::MissingEndpoints(_) => "MissingEndpoints",
        };
        Self::failed(reason, error.to_string())
    }
}
