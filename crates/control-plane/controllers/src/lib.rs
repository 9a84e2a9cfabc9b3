//! The controllers. Each file has one controller: a pure function `reconcile(view, key, now) -> Plan` from the current
//! state to the writes that bring the cluster closer to the desired state. A *plan* has the writes and events for one
//! object. The driver in the master watches for changes, calls the controllers and executes their plans, which a change
//! of leader can interrupt at any point.
//!
//! The controllers are grouped by subject: `workloads`, `network`, `storage`, `nodes` and `api`. The other
//! modules are the machinery that they share.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! Three rules hold for every controller and are tested:
//!
//! - It is level-triggered: the result depends on the state, never on the event.
//! - It is idempotent: once its plans are executed, there is nothing left to write.
//! - A status update preserves the fields of other writers.
//!
//! These hold as well:
//!
//! - A plan is bounded in bytes, and the rest follows in the next one. A small template times many replicas would
//!   exhaust the leader.
//! - When an object changes, its old version is used only to find the objects to reconcile. No plan depends on it,
//!   because a new leader has no old versions.
//! - A Job counts each pod once, and a CronJob starts each run once, wherever a plan is interrupted.
//! - The pod of a workload that needs a sole writer starts only after its predecessor has stopped, or was given up with its node.
//! - A bound claim never gets another volume. A volume is deleted through its driver only if it is released and
//!   detached and has the policy `Delete`. Either mistake would lose data.
//! - A volume is detached only after its node has unmounted it, was deleted, or is out of service, because a silent
//!   node may still write. A fenced node gives up only the volumes of StatefulSets, whose pods it has promised to end.
//! - For the same reason, a StatefulSet's pod is replaced only after its node has confirmed its end, was deleted, is
//!   out of service, or has fenced itself.
//! - An autoscaler's history is only in the leader's memory, which saves a write per measurement. A new leader makes up
//!   for that by scaling later, never sooner.

// Product code accesses fields through the model. Tests spell out paths, as an independent check.
#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod api;
mod conditions;
mod controller;
mod ensure;
mod finalizers;
mod hash;
pub mod message;
mod network;
mod nodes;
mod object_link;
mod object_update;
mod owner;
mod plan;
mod pods;
mod resources;
mod storage;
#[cfg(test)]
mod tests;
mod view;
mod workloads;

pub use controller::{Controller, ObjectKey};
pub use network::load_balancer::address_pool::AddressPool;
pub use nodes::node_health::is_ready as is_node_ready;
pub use object_link::ObjectLink;
pub use plan::{Action, EventRecord, EventType, InvolvedObject, MAX_PLAN_BYTES, Plan};
pub use storage::csi;
pub use storage::storage_link::StorageLink;
pub use view::{ClusterSettings, ClusterView};
pub use workloads::autoscaler::{
    AutoscalerMemory, AutoscalerTask, MeasurementRequest, MetricMeasurement, ScalingHistory,
};

/// All controllers of a cluster.
#[must_use]
pub fn all() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(network::system_components::SystemComponents),
        Box::new(api::service_accounts::ServiceAccounts),
        Box::new(api::account_secrets::AccountSecrets),
        Box::new(api::role_aggregation::RoleAggregation),
        Box::new(api::flow_schema_status::FlowSchemaStatus),
        Box::new(api::pod_certificate_cleanup::PodCertificateCleanup),
        Box::new(network::node_ipam::NodeIpam),
        Box::new(nodes::node_lifecycle::NodeLifecycle),
        Box::new(nodes::taint_eviction::TaintEviction),
        Box::new(nodes::pod_gc::PodGc),
        Box::new(nodes::fenced_nodes::FencedNodes),
        Box::new(workloads::sleep::Sleep),
        Box::new(workloads::deployment::Deployment),
        Box::new(workloads::replica_set::ReplicaSet),
        Box::new(workloads::replication_controller::ReplicationController),
        Box::new(workloads::sole_writer::SoleWriters),
        Box::new(workloads::stateful_set::StatefulSet),
        Box::new(workloads::daemon_set::DaemonSet),
        Box::new(workloads::autoscaler::HorizontalPodAutoscaler),
        Box::new(network::endpoint_slice::EndpointSlice),
        Box::new(network::endpoint_slice::mirroring::EndpointSliceMirroring),
        Box::new(network::endpoints::Endpoints),
        Box::new(network::ingress::Ingress),
        Box::new(network::ingress::certificates::IngressCertificates),
        Box::new(network::ingress::credentials::IngressCredentials),
        Box::new(network::gateway::Gateway),
        Box::new(network::gateway::classes::GatewayClasses),
        Box::new(network::gateway::services::GatewayServices),
        Box::new(network::load_balancer::LoadBalancer),
        Box::new(network::route_budget::RouteBudget),
        Box::new(network::host_ports::HostPorts),
        Box::new(network::namespace_isolation::NamespaceIsolation),
        Box::new(network::service_cidr::ServiceCidr),
        Box::new(network::ip_address::IpAddress),
        Box::new(nodes::resource_claim::ResourceClaim),
        Box::new(nodes::extended_resources::ExtendedResources),
        Box::new(nodes::device_taint_eviction::DeviceTaintEviction),
        Box::new(api::storage_migration::StorageMigration),
        Box::new(workloads::disruption_budget::DisruptionBudget),
        Box::new(workloads::job::Job),
        Box::new(workloads::cron_job::CronJob),
        Box::new(storage::LocalPathClass),
        Box::new(storage::ClaimBinder),
        Box::new(storage::VolumePhases),
        Box::new(storage::ReplicatedVolumes),
        Box::new(storage::StorageProtection),
        Box::new(storage::EphemeralClaims),
        Box::new(storage::AttachDetach),
        Box::new(storage::AttachedVolumes),
        Box::new(api::resource_quota::ResourceQuota),
        Box::new(api::garbage_collector::GarbageCollector),
        Box::new(api::namespace::Namespace),
        Box::new(api::definition_names::DefinitionNames),
        Box::new(api::definition_cleanup::DefinitionCleanup),
    ]
}

/// The controllers whose work kube-apiserver does by itself.
#[must_use]
pub fn of_api_server() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(network::system_components::KubernetesService),
        Box::new(network::ip_address::IpAddress),
        Box::new(api::flow_schema_status::FlowSchemaStatus),
        Box::new(api::definition_names::DefinitionNames),
        Box::new(api::definition_cleanup::DefinitionCleanup),
    ]
}

/// The controllers that complete the deletion of owners, namespaces and volumes.
#[must_use]
pub fn of_deletions() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(api::garbage_collector::GarbageCollector),
        Box::new(api::namespace::Namespace),
        Box::new(storage::StorageProtection),
    ]
}
