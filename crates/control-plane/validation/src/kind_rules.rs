//! The validation of each kind, one file per kind. Rules, field names and messages are those of Kubernetes, so
//! that its clients and documentation apply.

mod admission_registration;
mod api_service;
mod certificate_signing_request;
mod cluster_trust_bundle;
mod config_data;
mod config_map;
mod controller_revision;
mod cron_job;
mod csi;
mod custom_kind;
mod custom_resource_definition;
mod daemon_set;
mod deployment;
mod device_taint_rule;
mod endpoint_slice;
mod endpoints;
mod event;
mod event_v1;
mod flow_control;
mod horizontal_pod_autoscaler;
mod ingress;
mod ingress_class;
mod ip_address;
mod job;
mod limit_range;
mod namespace;
mod network_policy;
mod node;
mod persistent_volume;
mod persistent_volume_claim;
mod pod;
mod pod_certificate_request;
mod pod_disruption_budget;
pub(crate) mod pod_spec;
pub(crate) mod pod_template;
mod priority_class;
mod replica_set;
mod replication_controller;
mod resource_claim;
mod resource_quota;
mod role;
mod role_binding;
mod runtime_class;
mod secret;
mod service;
mod service_cidr;
mod stateful_set;
mod storage_class;
mod storage_version_migration;
pub(crate) mod volume_source;
mod webhook_client;

use xebec_kinds::resource::Resource;

use crate::Validation;
pub(crate) use cluster_trust_bundle::qualified_signer;

/// The validation of a kind.
///
/// # Panics
/// If a built-in kind has none. A test rules that out.
#[must_use]
pub fn validation_of(row: &Resource) -> &dyn Validation {
    match &row.custom {
        Some(version) => version,
        None => find_built_in(row).expect("every built-in kind has a validation"),
    }
}

/// Kinds without rules are listed too, so that no kind can be forgotten.
fn find_built_in(row: &Resource) -> Option<&'static dyn Validation> {
    let validation: &'static dyn Validation = match row.kind() {
        "APIService" => &api_service::ApiService,
        "CertificateSigningRequest" => &certificate_signing_request::CertificateSigningRequest,
        "ClusterRole" => &role::Role::Cluster,
        "ClusterRoleBinding" => &role_binding::RoleBinding::Cluster,
        "ClusterTrustBundle" => &cluster_trust_bundle::ClusterTrustBundle,
        "ConfigMap" => &config_map::ConfigMap,
        "ControllerRevision" => &controller_revision::ControllerRevision,
        "CronJob" => &cron_job::CronJob,
        "CSIDriver" => &csi::CsiDriver,
        "CSINode" => &csi::CsiNode,
        "CSIStorageCapacity" => &csi::CsiStorageCapacity,
        "CustomResourceDefinition" => &custom_resource_definition::CustomResourceDefinition,
        "DaemonSet" => &daemon_set::DaemonSet,
        "Deployment" => &deployment::Deployment,
        "DeviceClass" => &resource_claim::DeviceClass,
        "DeviceTaintRule" => &device_taint_rule::DeviceTaintRule,
        "Endpoints" => &endpoints::Endpoints,
        "EndpointSlice" => &endpoint_slice::EndpointSlice,
        "Event" if row.stored_as.is_some() => &event_v1::EventV1,
        "Event" => &event::Event,
        "FlowSchema" => &flow_control::FlowSchema,
        // The older version is validated in its stored form.
        "HorizontalPodAutoscaler" if row.stored_as.is_some() => &NoRules,
        "HorizontalPodAutoscaler" => &horizontal_pod_autoscaler::HorizontalPodAutoscaler,
        "Ingress" => &ingress::Ingress,
        "IngressClass" => &ingress_class::IngressClass,
        "IPAddress" => &ip_address::IpAddress,
        "Job" => &job::Job,
        "LimitRange" => &limit_range::LimitRange,
        "MutatingAdmissionPolicy" => &admission_registration::AdmissionPolicy::Mutating,
        "MutatingAdmissionPolicyBinding" => &admission_registration::AdmissionPolicyBinding::Mutating,
        "MutatingWebhookConfiguration" => &admission_registration::WebhookConfiguration,
        "Namespace" => &namespace::Namespace,
        "NetworkPolicy" => &network_policy::NetworkPolicy,
        "Node" => &node::Node,
        "PersistentVolume" => &persistent_volume::PersistentVolume,
        "PersistentVolumeClaim" => &persistent_volume_claim::PersistentVolumeClaim,
        "Pod" => &pod::Pod,
        "PodCertificateRequest" => &pod_certificate_request::PodCertificateRequest,
        "PodDisruptionBudget" => &pod_disruption_budget::PodDisruptionBudget,
        "PodTemplate" => &pod_template::PodTemplate,
        "PriorityClass" => &priority_class::PriorityClass,
        "PriorityLevelConfiguration" => &flow_control::PriorityLevelConfiguration,
        "ReplicaSet" => &replica_set::ReplicaSet,
        "ReplicationController" => &replication_controller::ReplicationController,
        "ResourceClaim" => &resource_claim::ResourceClaim,
        "ResourceClaimTemplate" => &resource_claim::ResourceClaimTemplate,
        "ResourceQuota" => &resource_quota::ResourceQuota,
        "ResourceSlice" => &resource_claim::ResourceSlice,
        "Role" => &role::Role::Namespaced,
        "RoleBinding" => &role_binding::RoleBinding::Namespaced,
        "RuntimeClass" => &runtime_class::RuntimeClass,
        "Secret" => &secret::Secret,
        "Service" => &service::Service,
        "ServiceCIDR" => &service_cidr::ServiceCidr,
        "StatefulSet" => &stateful_set::StatefulSet,
        "StorageClass" => &storage_class::StorageClass,
        "StorageVersionMigration" => &storage_version_migration::StorageVersionMigration,
        "ValidatingAdmissionPolicy" => &admission_registration::AdmissionPolicy::Validating,
        "ValidatingAdmissionPolicyBinding" => &admission_registration::AdmissionPolicyBinding::Validating,
        "ValidatingWebhookConfiguration" => &admission_registration::WebhookConfiguration,
        "VolumeAttachment" => &csi::VolumeAttachment,
        "VolumeAttributesClass" => &csi::VolumeAttributesClass,
        "Lease" | "ServiceAccount" => &NoRules,
        // These are never stored.
        "Binding"
        | "Eviction"
        | "LocalSubjectAccessReview"
        | "NodeMetrics"
        | "PodMetrics"
        | "SelfSubjectAccessReview"
        | "SelfSubjectReview"
        | "SelfSubjectRulesReview"
        | "SubjectAccessReview"
        | "TokenRequest"
        | "TokenReview" => &NoRules,
        _ => return None,
    };
    Some(validation)
}

/// The validation of a kind that has only the rules of all kinds.
struct NoRules;

impl Validation for NoRules {}

#[cfg(test)]
mod tests;
