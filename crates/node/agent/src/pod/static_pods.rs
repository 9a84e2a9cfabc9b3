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
