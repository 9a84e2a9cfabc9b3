//! The built-in kinds: their fields, enums and resource names, and the rules that several components share.
//!
//! The build script makes a module for every type of the schema table, with a [`Field`](field::Field) for
//! every field. The path of a constant is the path in the manifest:
//!
//! ```
//! use xebec_model::{PodPhase, container, pod};
//! # let mut object = xebec_apimachinery::object::Object::default();
//!
//! pod::status::PHASE.set(&mut object, PodPhase::Running);
//! assert_eq!(pod::spec::NODE_NAME.get(&object), "");
//! for container in pod::spec::CONTAINERS.get(&object) {
//!     assert!(container::resources::LIMITS.get(container).get("cpu").is_some());
//! }
//! ```
//!
//! Each part of an object has a type, such as `Container`, so a container's field cannot be read from a volume.
//! [`object`] has the fields of all kinds, and [`workload`] those that kinds with a pod template share. A file here
//! adds its rules to the module of the same name: what a sidecar is, what a pod requests, which taints it tolerates.
//!
//! Nearly every crate depends on this one. So a feature has only its names here, and its decisions in a crate of its
//! own.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Product code names a field only through its constant. A misspelled string would read as "not set", but a
//!   misspelled constant does not compile. Clippy and `cargo xtask verify` reject access by string.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod abilities;
pub mod built_in_ingress;
pub mod built_in_part;
pub mod condition;
pub mod container;
pub mod dns_settings;
pub mod fencing;
pub mod field;
pub mod host_port;
pub mod image_push;
pub mod ingress_class;
pub mod json_schema;
pub mod node_affinity;
pub mod node_labels;
pub mod ordinals;
pub mod pod;
pub mod policy_rule;
pub mod proxy_pod;
mod resource_name;
pub mod resources;
mod selector;
pub mod service;
pub mod sleep_names;
pub mod storage;
pub mod taint;
pub mod tls_secret;
pub mod trusted_proxies;
pub mod well_known;

#[allow(
    missing_docs,
    unreachable_pub,
    clippy::module_inception,
    reason = "the names are those of the schema"
)]
mod generated {
    use crate::field::choices;

    include!(concat!(env!("OUT_DIR"), "/generated.rs"));
}

pub use generated::*;
pub use resource_name::{BuiltInKind, HasResourceName, ResourceName};
