//! Warnings for Services.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::service::spec;
use xebec_model::well_known::{TOPOLOGY_HINTS, TOPOLOGY_MODE};
use xebec_model::{ServiceType, SessionAffinity};

use super::address_form;
use crate::field_ref::FieldRef;

pub(super) fn check(service: &Object, warnings: &mut Vec<String>) {
    if service.annotation(TOPOLOGY_HINTS).is_some() {
        let path = format!("metadata.annotations[{TOPOLOGY_HINTS}]");
        warnings.push(format!("{path} is deprecated: use {TOPOLOGY_MODE}"));
    }
    let is_external_name = spec::TYPE.is(service, ServiceType::ExternalName);
    let is_headless =
        spec::TYPE.is(service, ServiceType::ClusterIp) && spec::CLUSTER_IP.get(service) == "None";
    let has_external_ips = !spec::EXTERNAL_IPS.get(service).is_empty();
    let mut warn_ignored =
        |field: Field<Object, Json>, why: &str| warnings.push(format!("{field} is ignored {why}"));
    if is_headless {
        for field in [spec::LOAD_BALANCER_IP.untyped(), spec::EXTERNAL_IPS.untyped()] {
            if !FieldRef::in_object(service, field).is_empty() {
                warn_ignored(field, "for a headless Service");
            }
        }
        if spec::SESSION_AFFINITY.is(service, SessionAffinity::ClientIp) {
            warn_ignored(spec::SESSION_AFFINITY.untyped(), "for a headless Service");
        }
    }
    if is_external_name && has_external_ips {
        warn_ignored(spec::EXTERNAL_IPS.untyped(), "for a Service of type ExternalName");
    }
    if !is_external_name && !spec::EXTERNAL_NAME.get(service).is_empty() {
        warn_ignored(spec::EXTERNAL_NAME.untyped(), "for a Service that is not of type ExternalName");
    }
    for list in [spec::CLUSTER_IPS, spec::EXTERNAL_IPS] {
        for address in FieldRef::in_object(service, list).elements() {
            address_form::check_address(&address, warnings);
        }
    }
    address_form::check_address(&FieldRef::in_object(service, spec::LOAD_BALANCER_IP), warnings);
    for range in FieldRef::in_object(service, spec::LOAD_BALANCER_SOURCE_RANGES).elements() {
        address_form::check_range(&range, warnings);
    }
}
