//! The rules that relate the fields of a type to each other, or to the object around it.

mod api_settings;
mod containers;
mod devices;
mod namespace_limits;
mod network;
mod pod_annotations;
mod pod_security;
mod scheduling;
mod statuses;
mod volumes;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::{object, pod, workload};

use super::located_value::LocatedValue;
use crate::field_ref::FieldRef;
use crate::kind_rules::{pod_spec, pod_template};

/// Checks the top-level fields of a built-in kind.
pub(super) fn check_kind(kind: &str, object: &Object, errors: &mut Vec<FieldError>) {
    if kind == pod::KIND.name {
        let annotations = FieldRef::in_object(object, object::metadata::ANNOTATIONS);
        pod_annotations::check(&annotations, pod::SPEC.get(object), errors);
    }
}

/// Checks a value of the named type, which is somewhere in `object`.
pub(super) fn check_part(
    type_name: &str,
    part: LocatedValue<'_>,
    object: &Object,
    errors: &mut Vec<FieldError>,
) {
    match type_name {
        "AppArmorProfile" | "SeccompProfile" => pod_security::check_profile(&part.typed(), errors),
        "CSIVolumeSource" => volumes::check_csi(&part.typed(), errors),
        "CustomResourceDefinitionVersion" => api_settings::check_version(&part.typed(), errors),
        "DeviceSubRequest" | "ExactDeviceRequest" => devices::check_request(&part.typed(), errors),
        "DeviceToleration" => devices::check_toleration(&part.typed(), errors),
        "DownwardAPIVolumeFile" => volumes::check_downward_file(&part.typed(), errors),
        "IngressBackend" => network::check_backend(&part.typed(), errors),
        "IngressClassParametersReference" => network::check_class_parameters(&part.typed(), errors),
        "LabelSelector" => pod_template::validate_label_selector(&part.typed(), errors),
        "LimitRangeItem" => namespace_limits::check_limit(&part.typed(), errors),
        "NamespaceStatus" => statuses::check_namespace(object, errors),
        "NodeSelector" => scheduling::check_required_nodes(&part.typed(), errors),
        "NodeSelectorTerm" => scheduling::check_node_term(&part.typed(), errors),
        "NodeSpec" => network::check_pod_ranges(&part.typed(), errors),
        "ObjectFieldSelector" => containers::check_field_key(&part.typed(), errors),
        "PersistentVolumeClaimSpec" => volumes::check_data_source(&part.typed(), errors),
        "PersistentVolumeClaimTemplate" | "ResourceClaimTemplateSpec" => {
            volumes::check_claim_metadata(&part.typed(), errors)
        }
        "PodAffinityTerm" => scheduling::check_pod_term(&part.typed(), errors),
        "PodSpec" => {
            let spec = part.typed();
            let containers = containers::all(&spec);
            containers::check(&spec, &containers, object, errors);
            pod_security::check(&spec, &containers, errors);
        }
        "PodStatus" => statuses::check_pod(&part.typed(), errors),
        "PodTemplateSpec" => pod_annotations::check_template(&part.typed(), errors),
        "ProjectedVolumeSource" => volumes::check_projected_paths(&part.typed(), errors),
        "QueuingConfiguration" => api_settings::check_queuing(&part.typed(), errors),
        "ReplicationControllerSpec" => {
            FieldRef::in_object(object, workload::spec::template::spec::ACTIVE_DEADLINE_SECONDS)
                .forbid("activeDeadlineSeconds is not allowed here", errors)
        }
        "ResourceClaimStatus" => statuses::check_claim(object, errors),
        "ResourceFieldSelector" => containers::check_resource_field(&part.typed(), errors),
        "ResourceQuotaSpec" => namespace_limits::check_quota(&part.typed(), errors),
        "ResourceSliceSpec" => devices::check_slice(&part.typed(), errors),
        "ServiceSpec" => network::check_service(&part.typed(), object, errors),
        "ServiceStatus" => statuses::check_service(object, errors),
        "Toleration" => pod_spec::validate_toleration(&part.typed(), errors),
        "TopologySpreadConstraint" => scheduling::check_spread(&part.typed(), errors),
        _ => {}
    }
}
