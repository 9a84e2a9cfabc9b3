//! The `Available` condition of an APIService, with the reasons of Kubernetes. This module is pure.

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::object::{Object, list};
use xebec_api::time::rfc3339;
use xebec_kinds::resource_table;

use super::API_SERVICES;
use crate::outbound::EndpointError;

const CONDITIONS: &[&str] = &["status", "conditions"];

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
        let violation =
            resource_table::by_storage_name(API_SERVICES)?.strategy.validate(service).into_iter().next()?;
        Some(Self::failed("Invalid", format!("{}: {}", violation.field, violation.message)))
    }

    /// The APIService with this condition, or `None` if it has it already. Other conditions stay.
    pub(super) fn applied_to(&self, service: &Object, now: Timestamp) -> Option<Object> {
        let (own, others): (Vec<_>, Vec<_>) =
            list(service, CONDITIONS).partition(|it| it["type"] == "Available");
        let status = if self.is_available { "True" } else { "False" };
        let current = own.first().filter(|current| current["status"] == status);
        if current
            .is_some_and(|current| current["reason"] == self.reason && current["message"] == self.message)
        {
            return None;
        }
        let since =
            current.map_or_else(|| rfc3339(now).into(), |current| current["lastTransitionTime"].clone());
        let condition = json!({"type": "Available", "status": status, "lastTransitionTime": since,
            "reason": self.reason, "message": self.message});
        let mut service = service.clone();
        service.set(CONDITIONS, [&condition].into_iter().chain(others).cloned().collect::<Value>());
        Some(service)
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
