//! The calculations behind the API server's admission plugins for pods and claims.

pub mod limit_range;
pub mod pod_resize;
pub mod pod_security;
