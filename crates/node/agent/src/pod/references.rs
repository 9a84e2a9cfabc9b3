//! Resolves what a pod spec refers to: ConfigMaps, Secrets, fields of the pod, and environment variables.

pub(crate) mod config_sources;
pub(crate) mod downward_api;
mod env_file;
pub(crate) mod environment;
pub(crate) mod expansion;
mod last_values;
mod service_links;
pub(crate) mod source_reader;
mod source_watch;
