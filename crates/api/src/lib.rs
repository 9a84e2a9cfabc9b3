//! The Kubernetes object model: objects, the API error type, names, label selectors, quantities, and
//! accessors for pods and nodes. It also parses the text files that several components read.
//!
//! It knows no schema and no list of kinds: those are in `xebec-schema` and `xebec-kinds`.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.

pub mod error;
pub mod excerpt;
pub mod fencing;
pub mod host_port;
pub mod json_path;
pub mod json_size;
pub mod name;
pub mod node_affinity;
pub mod node_labels;
pub mod object;
pub mod pod;
pub mod pod_tunnel;
pub mod quantity;
pub mod release;
pub mod selector;
pub mod storage;
pub mod taint;
pub mod time;
pub mod tls_secret;
pub mod trusted_proxies;
pub mod well_known;
