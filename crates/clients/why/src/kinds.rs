//! One file for each kind of object. Each finds the first problem of an object, or reports it as healthy.

pub(crate) mod api_service;
pub(crate) mod autoscaler;
pub(crate) mod config_map;
pub(crate) mod cron_job;
pub(crate) mod definition;
pub(crate) mod disruption_budget;
pub(crate) mod gateway;
pub(crate) mod generic;
pub(crate) mod ingress;
pub(crate) mod job;
pub(crate) mod load_balancer;
pub(crate) mod namespace;
pub(crate) mod node;
pub(crate) mod persistent_volume;
pub(crate) mod pod;
pub(crate) mod service;
pub(crate) mod stateful_set;
pub(crate) mod volume_claim;
pub(crate) mod workload;
