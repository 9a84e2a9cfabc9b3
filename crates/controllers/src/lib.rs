//! The controllers. Each file has one controller: a pure function `reconcile(view, key, now) ->
//! Plan` from the current state to the writes that bring the cluster closer to the desired state.
//! The driver in the master watches for changes, calls the controllers and executes their plans.
//! This crate does no I/O, reads no clock and uses no random numbers.
//!
//! Three rules hold for every controller and are tested:
//!
//! - It is level-triggered: the result depends on the state, never on the event.
//! - It is idempotent: once its plans are executed, there is nothing left to write.
//! - A status update preserves the fields of other writers.

// Product code accesses fields through the model. Tests spell out paths, as an independent check.
#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod account_secrets;
mod autoscaler;
mod conditions;
mod controller;
mod controller_revisions;
mod cron_job;
mod daemon_set;
mod definition_cleanup;
mod definition_names;
mod deployment;
mod device_taint_eviction;
mod disruption_budget;
mod edge_nodes;
mod endpoint_slice;
mod endpoints;
mod ensure;
mod eviction;
mod extended_resources;
mod fenced_nodes;
mod flow_schema_status;
mod garbage_collector;
mod hash;
mod host_ports;
mod ingress;
mod ip_address;
mod job;
mod load_balancer;
pub mod message;
mod namespace;
mod node_health;
mod node_ipam;
mod node_lifecycle;
mod object_link;
mod object_update;
mod owner;
mod plan;
mod pod_certificate_cleanup;
mod pod_creation;
mod pod_gc;
mod pods;
mod replica_set;
mod replication_controller;
mod resource_claim;
mod resource_quota;
mod resources;
mod role_aggregation;
mod route_budget;
mod service_accounts;
mod service_cidr;
mod stateful_set;
mod storage;
mod storage_link;
mod storage_migration;
mod system_components;
mod taint_eviction;
#[cfg(test)]
mod tests;
mod view;
mod workloads;

pub use autoscaler::{
    AutoscalerMemory, AutoscalerTask, MeasurementRequest, MetricMeasurement, ScalingHistory,
};
pub use controller::{Controller, ObjectKey};
pub use node_health::is_ready as is_node_ready;
pub use object_link::ObjectLink;
pub use plan::{Action, EventRecord, EventType, InvolvedObject, MAX_PLAN_BYTES, Plan};
pub use storage::csi;
pub use storage_link::StorageLink;
pub use view::{ClusterSettings, ClusterView};

/// All controllers of a cluster.
#[must_use]
pub fn all() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(system_components::SystemComponents),
        Box::new(service_accounts::ServiceAccounts),
        Box::new(account_secrets::AccountSecrets),
        Box::new(role_aggregation::RoleAggregation),
        Box::new(flow_schema_status::FlowSchemaStatus),
        Box::new(pod_certificate_cleanup::PodCertificateCleanup),
        Box::new(node_ipam::NodeIpam),
        Box::new(node_lifecycle::NodeLifecycle),
        Box::new(taint_eviction::TaintEviction),
        Box::new(pod_gc::PodGc),
        Box::new(fenced_nodes::FencedNodes),
        Box::new(deployment::Deployment),
        Box::new(replica_set::ReplicaSet),
        Box::new(replication_controller::ReplicationController),
        Box::new(stateful_set::StatefulSet),
        Box::new(daemon_set::DaemonSet),
        Box::new(autoscaler::HorizontalPodAutoscaler),
        Box::new(endpoint_slice::EndpointSlice),
        Box::new(endpoint_slice::mirroring::EndpointSliceMirroring),
        Box::new(endpoints::Endpoints),
        Box::new(ingress::Ingress),
        Box::new(ingress::certificates::IngressCertificates),
        Box::new(load_balancer::LoadBalancer),
        Box::new(route_budget::RouteBudget),
        Box::new(host_ports::HostPorts),
        Box::new(service_cidr::ServiceCidr),
        Box::new(ip_address::IpAddress),
        Box::new(resource_claim::ResourceClaim),
        Box::new(extended_resources::ExtendedResources),
        Box::new(device_taint_eviction::DeviceTaintEviction),
        Box::new(storage_migration::StorageMigration),
        Box::new(disruption_budget::DisruptionBudget),
        Box::new(job::Job),
        Box::new(cron_job::CronJob),
        Box::new(storage::LocalPathClass),
        Box::new(storage::ClaimBinder),
        Box::new(storage::VolumePhases),
        Box::new(storage::StorageProtection),
        Box::new(storage::EphemeralClaims),
        Box::new(storage::AttachDetach),
        Box::new(storage::AttachedVolumes),
        Box::new(resource_quota::ResourceQuota),
        Box::new(garbage_collector::GarbageCollector),
        Box::new(namespace::Namespace),
        Box::new(definition_names::DefinitionNames),
        Box::new(definition_cleanup::DefinitionCleanup),
    ]
}
