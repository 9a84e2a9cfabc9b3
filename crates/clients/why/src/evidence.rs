//! The input of an explanation: objects, events and logs, and the functions that read them.

pub(crate) mod cluster_facts;
pub mod condition_health;
pub(crate) mod container;
pub mod event_time;
pub(crate) mod indexed_objects;
pub(crate) mod log_tail;
pub(crate) mod old_pods;
pub(crate) mod pod_references;
pub(crate) mod secret_values;
pub(crate) mod service_backend;
