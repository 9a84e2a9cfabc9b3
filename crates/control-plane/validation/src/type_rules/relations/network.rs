//! Fields of Services, Ingresses and nodes that depend on a choice in another field.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::well_known::SOURCE_RANGES;
use xebec_model::{
    IngressBackend, IngressClassParametersReference, NodeSpec, ServiceSpec, ServiceType, ingress_backend,
    ingress_class_parameters_reference as parameters, node_spec, object, service_spec as spec,
};

use crate::address;
use crate::field_ref::FieldRef;

pub(super) fn check_service(
    spec: &FieldRef<'_, ServiceSpec>,
    service: &Object,
    errors: &mut Vec<FieldError>,
) {
    let ranges = FieldRef::in_object(service, object::metadata::ANNOTATIONS).key(SOURCE_RANGES);
    if !spec::TYPE.is(spec.part(), ServiceType::LoadBalancer) {
        let fields = [
            spec::LOAD_BALANCER_SOURCE_RANGES.untyped(),
            spec::LOAD_BALANCER_CLASS.untyped(),
            spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.untyped(),
        ];
        for field in fields.into_iter().map(|field| spec.at(field)).chain([ranges.cast()]) {
            field.forbid("may only be used when `type` is 'LoadBalancer'", errors);
        }
    } else if !spec.has(spec::LOAD_BALANCER_SOURCE_RANGES) {
        ranges.validate(range_list, errors);
    }
    if spec::TYPE.is(spec.part(), ServiceType::ExternalName) {
        for field in
            [spec::CLUSTER_IPS.untyped(), spec::IP_FAMILIES.untyped(), spec::IP_FAMILY_POLICY.untyped()]
        {
            spec.at(field).forbid("may not be set for ExternalName services", errors);
        }
    }
}

fn range_list(text: &str) -> RuleResult {
    text.trim().split_terminator(',').try_for_each(|range| address::network(range.trim()))
}

pub(super) fn check_backend(backend: &FieldRef<'_, IngressBackend>, errors: &mut Vec<FieldError>) {
    backend.at(ingress_backend::resource::API_GROUP).validate(name::dns_subdomain, errors);
    backend.at(ingress_backend::resource::KIND).validate(name::path_segment, errors);
    backend.at(ingress_backend::resource::NAME).validate(name::path_segment, errors);
}

pub(super) fn check_class_parameters(
    reference: &FieldRef<'_, IngressClassParametersReference>,
    errors: &mut Vec<FieldError>,
) {
    let namespace = reference.at(parameters::NAMESPACE);
    match reference.get(parameters::SCOPE) {
        "Namespace" => namespace.require_value_with("`parameters.scope` is set to 'Namespace'", errors),
        "Cluster" => namespace.forbid("`parameters.scope` is set to 'Cluster'", errors),
        _ => {}
    }
}

pub(super) fn check_pod_ranges(node: &FieldRef<'_, NodeSpec>, errors: &mut Vec<FieldError>) {
    if !has_distinct_families(node.get(node_spec::POD_CIDRS)) {
        errors.push(
            node.at(node_spec::POD_CIDRS).invalid("may specify no more than one CIDR for each IP family"),
        );
    }
}

/// Whether there is at most one address or range of each IP family.
pub(super) fn has_distinct_families<'a>(addresses: impl Iterator<Item = &'a str>) -> bool {
    let (ipv6, ipv4): (Vec<_>, Vec<_>) = addresses.partition(|address| address.contains(':'));
    ipv4.len() <= 1 && ipv6.len() <= 1
}
