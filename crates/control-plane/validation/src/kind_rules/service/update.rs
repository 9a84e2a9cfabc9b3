//! Validates updates of a Service.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::service::is_external_name;
use xebec_model::ServiceType;
use xebec_model::service::spec;

use crate::field_ref::{FieldRef, validate_unchanged};

/// The ClusterIP is immutable while the Service has one, and so is the class of a load balancer.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let new_ip = FieldRef::in_object(new, spec::CLUSTER_IP);
    let old_ip = FieldRef::in_object(old, spec::CLUSTER_IP);
    if !is_external_name(new) && !is_external_name(old) && !old_ip.is_empty() && new_ip.value != old_ip.value
    {
        let reported = xebec_json::json!([new_ip.text()]);
        errors.push(
            <FieldRef>::new(format!("{}[0]", spec::CLUSTER_IPS).into(), Some(&reported))
                .invalid("may not change once set"),
        );
    }
    if [new, old].into_iter().all(|service| spec::TYPE.is(service, ServiceType::LoadBalancer)) {
        errors.extend(validate_unchanged(new, old, &[spec::LOAD_BALANCER_CLASS]));
    }
    errors
}
