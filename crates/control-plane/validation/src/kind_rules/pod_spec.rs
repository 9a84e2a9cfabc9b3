//! The rules of the pod spec, which pods and the templates of all workloads share.

mod affinity;
mod certificate_projections;
mod containers;
mod env;
pub(super) mod ephemeral_containers;
mod network;
pub(super) mod pod_resources;
mod probes;
pub(super) mod resize;
mod resources;
mod restart;
mod scheduling;
mod sysctls;
mod validate;
mod volumes;

pub(crate) use env::validate_resource_ref;
pub(crate) use resize::validate_policies as validate_resize_policies;
pub(crate) use scheduling::{validate_node_requirement, validate_toleration};
pub(super) use validate::{PodOwner, validate};
