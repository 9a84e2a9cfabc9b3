//! Statuses that contradict themselves or their object.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::{
    NamespacePhase, PodStatus, ServiceType, device_request, device_request_allocation_result,
    device_sub_request, host_ip, namespace, pod_ip, pod_status, resource_claim, service,
};

use super::network::has_distinct_families;
use crate::field_ref::FieldRef;

pub(super) fn check_pod(status: &FieldRef<'_, PodStatus>, errors: &mut Vec<FieldError>) {
    let detail = "may specify no more than one IP for each IP family";
    if !has_distinct_families(status.get(pod_status::POD_IPS).map(|it| pod_ip::IP.get(it))) {
        errors.push(status.at(pod_status::POD_IPS).invalid(detail));
    }
    let hosts = status.items(pod_status::HOST_IPS);
    if !has_distinct_families(hosts.iter().map(|it| it.get(host_ip::IP))) {
        errors.push(status.at(pod_status::HOST_IPS).invalid(detail));
    }
    if let Some(first) = hosts.first()
        && first.get(host_ip::IP) != status.get(pod_status::HOST_IP)
    {
        errors.push(first.at(host_ip::IP).invalid("must be equal to `hostIP`"));
    }
}

pub(super) fn check_namespace(object: &Object, errors: &mut Vec<FieldError>) {
    let expected = if object.is_terminating() { NamespacePhase::Terminating } else { NamespacePhase::Active };
    FieldRef::in_object(object, namespace::status::PHASE).validate_one_of(&[expected.as_str()], errors);
}

pub(super) fn check_service(object: &Object, errors: &mut Vec<FieldError>) {
    let addresses = FieldRef::in_object(object, service::status::load_balancer::INGRESS);
    if !service::spec::TYPE.is(object, ServiceType::LoadBalancer) && !addresses.is_empty() {
        errors.push(addresses.forbidden("may only be used when `spec.type` is 'LoadBalancer'"));
    }
}

pub(super) fn check_claim(claim: &Object, errors: &mut Vec<FieldError>) {
    let mut names = HashSet::new();
    for request in resource_claim::spec::devices::REQUESTS.get(claim) {
        let name = device_request::NAME.get(request);
        names.insert(name.to_owned());
        names.extend(
            device_request::FIRST_AVAILABLE
                .get(request)
                .map(|it| format!("{name}/{}", device_sub_request::NAME.get(it))),
        );
    }
    for result in FieldRef::in_object(claim, resource_claim::status::allocation::devices::RESULTS).elements()
    {
        let request = result.at(device_request_allocation_result::REQUEST);
        if !names.contains(request.text()) {
            errors.push(request.invalid("must be the name of a request in the claim, or REQUEST/SUBREQUEST"));
        }
    }
}
