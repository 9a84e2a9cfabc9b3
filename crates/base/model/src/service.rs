//! Services.

use xebec_apimachinery::object::Object;

pub use crate::generated::service::*;

/// Whether a Service's name stands for the addresses of its pods, so that no proxy sees its clients.
#[must_use]
pub fn is_headless(service: &Object) -> bool {
    spec::CLUSTER_IP.get(service) == "None"
}

/// Whether a Service has an address of its own: it is neither headless nor an `ExternalName`.
#[must_use]
pub fn has_cluster_ip(service: &Object) -> bool {
    spec::CLUSTER_IP.non_empty(service).is_some() && !is_headless(service)
}
