//! Kind-specific behavior, one file per kind. Rules, field names and messages are those of
//! Kubernetes, so that its clients and documentation apply.

mod admission_registration;
mod api_service;
mod cell_format;
mod certificate_signing_request;
mod cluster_trust_bundle;
mod columns_only;
mod config_data;
mod config_map;
mod cron_job;
mod custom_resource_definition;
mod daemon_set;
mod defaults;
mod deployment;
mod device_taint_rule;
mod endpoint_slice;
mod endpoints;
mod event;
pub(crate) mod event_v1;
mod flow_control;
mod horizontal_pod_autoscaler;
pub(crate) mod horizontal_pod_autoscaler_v1;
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
mod pod_spec;
mod pod_template;
mod priority_class;
mod replica_set;
mod replication_controller;
mod resource_claim;
mod resource_quota;
mod role;
mod role_binding;
mod secret;
mod service;
mod service_account;
mod service_cidr;
mod stateful_set;
mod storage_class;
mod storage_version_migration;
mod volume_source;
mod webhook_client;

pub(crate) use admission_registration::{
    MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding, MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, ValidatingWebhookConfiguration,
};
pub(crate) use api_service::ApiService;
pub(crate) use certificate_signing_request::CertificateSigningRequest;
pub(crate) use cluster_trust_bundle::ClusterTrustBundle;
pub(crate) use columns_only::{
    ControllerRevision, CsiDriver, Lease, PersistentVolume, RuntimeClass, VolumeAttachment,
};
pub(crate) use config_map::ConfigMap;
pub(crate) use cron_job::CronJob;
pub(crate) use custom_resource_definition::CustomResourceDefinition;
pub(crate) use daemon_set::DaemonSet;
pub(crate) use deployment::Deployment;
pub(crate) use device_taint_rule::DeviceTaintRule;
pub(crate) use endpoint_slice::EndpointSlice;
pub(crate) use endpoints::Endpoints;
pub(crate) use event::Event;
pub(crate) use event_v1::EventV1;
pub(crate) use flow_control::{FlowSchema, PriorityLevelConfiguration};
pub(crate) use horizontal_pod_autoscaler::HorizontalPodAutoscaler;
pub(crate) use horizontal_pod_autoscaler_v1::HorizontalPodAutoscalerV1;
pub(crate) use ingress::Ingress;
pub(crate) use ingress_class::IngressClass;
pub(crate) use ip_address::IpAddress;
pub(crate) use job::Job;
pub(crate) use limit_range::LimitRange;
pub(crate) use namespace::Namespace;
pub(crate) use network_policy::NetworkPolicy;
pub(crate) use node::Node;
pub(crate) use persistent_volume_claim::PersistentVolumeClaim;
pub(crate) use pod::Pod;
pub(crate) use pod_certificate_request::PodCertificateRequest;
pub(crate) use pod_disruption_budget::PodDisruptionBudget;
pub(crate) use pod_template::PodTemplate;
pub(crate) use priority_class::PriorityClass;
pub(crate) use replica_set::ReplicaSet;
pub(crate) use replication_controller::ReplicationController;
pub(crate) use resource_claim::{DeviceClass, ResourceClaim, ResourceClaimTemplate, ResourceSlice};
pub(crate) use resource_quota::ResourceQuota;
pub(crate) use role::{ClusterRole, Role};
pub(crate) use role_binding::{ClusterRoleBinding, RoleBinding};
pub(crate) use secret::Secret;
pub(crate) use service::Service;
pub(crate) use service_account::ServiceAccount;
pub(crate) use service_cidr::ServiceCidr;
pub(crate) use stateful_set::StatefulSet;
pub(crate) use storage_class::StorageClass;
pub(crate) use storage_version_migration::StorageVersionMigration;

#[cfg(test)]
mod tests;
