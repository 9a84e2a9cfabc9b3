//! The calculations behind admission policies. The API server enforces their results, and controllers
//! report them in statuses, so both always agree.

pub mod disruption;
pub mod limit_range;
pub mod pod_level_resources;
pub mod pod_resize;
pub mod pod_security;
pub mod quota;
pub mod resource_list;
