//! Static pods: pods that a node runs from the files of a folder, whether or not it reaches a master.
//!
//! ```text
//!   folder ─► runner ─► the pod's object, in memory ◄──► worker
//!                              └─► mirror pod in the API
//! ```
//!
//! The object in memory stands in for the API: the worker reads it and writes its status there. The mirror pod
//! only shows it, and no change of the mirror reaches the pod.

mod folder;
mod manifest;
mod mirror;
pub(crate) mod runner;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;

/// Returns what the API server would refuse in a static pod that has its defaults. The caller of the agent
/// provides it, so that a change to the rules of validation does not rebuild the agent.
pub type StaticPodValidator = fn(&Object) -> Vec<FieldError>;
