//! The controllers of nodes and their devices: health, taints, and the pods that must leave them.

pub(crate) mod device_taint_eviction;
pub(crate) mod eviction;
pub(crate) mod extended_resources;
pub(crate) mod fenced_nodes;
pub(crate) mod node_health;
pub(crate) mod node_lifecycle;
pub(crate) mod pod_gc;
pub(crate) mod resource_claim;
pub(crate) mod taint_eviction;
