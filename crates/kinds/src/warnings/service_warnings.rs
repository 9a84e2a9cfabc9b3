//! Warnings for Services.

use xebec_api::object::Object;

use super::address_form;
use crate::field_ref::FieldRef;

const TOPOLOGY_HINTS: &str = "service.kubernetes.io/topology-aware-hints";

pub(super) fn check(service: &Object, warnings: &mut Vec<String>) {
    let spec = FieldRef::field(service, "spec");
    if service.annotation(TOPOLOGY_HINTS).is_some() {
        let path = format!("metadata.annotations[{TOPOLOGY_HINTS}]");
        warnings.push(format!("{path} is deprecated, and traffic is spread evenly over all endpoints"));
    }
    let is_external_name = spec.text_of("type") == "ExternalName";
    let is_headless = spec.text_of("type") == "ClusterIP" && spec.text_of("clusterIP") == "None";
    let mut warn_ignored = |field: &str, why: &str| warnings.push(format!("spec.{field} is ignored {why}"));
    if is_headless {
        for field in ["loadBalancerIP", "externalIPs"] {
            if !spec.key(field).is_empty() {
                warn_ignored(field, "for a headless Service");
            }
        }
        if spec.text_of("sessionAffinity") == "ClientIP" {
            warn_ignored("sessionAffinity", "for a headless Service");
        }
    }
    if is_external_name && !spec.key("externalIPs").is_empty() {
        warn_ignored("externalIPs", "for a Service of type ExternalName");
    }
    if !is_external_name && !spec.key("externalName").is_empty() {
        warn_ignored("externalName", "for a Service that is not of type ExternalName");
    }
    for list in ["clusterIPs", "externalIPs"] {
        spec.items(list).iter().for_each(|address| address_form::check_address(address, warnings));
    }
    address_form::check_address(&spec.key("loadBalancerIP"), warnings);
    for range in spec.items("loadBalancerSourceRanges") {
        address_form::check_range(&range, warnings);
    }
}
