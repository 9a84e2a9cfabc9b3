//! The images of pods: when to pull them, with which credentials, and when to remove them. The runtime talks
//! to the registries and owns the store.

pub(crate) mod credential_providers;
pub(crate) mod garbage_collection;
mod keyring;
pub(super) mod pull_policy;
pub(crate) mod pull_slots;
pub(super) mod pull_task;
