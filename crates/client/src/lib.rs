//! The API client of `ctl`, the agents and the system pods.
//!
//! A [`Client`] treats several masters as one. It sends all requests to one master; when that stops
//! answering, it tries the next, with back-off, until an overall deadline. It repeats a failed
//! request only if that is safe: a write that may have been executed is repeated only if it names
//! the version or the object it is for.
//!
//! A [`Cache`] keeps a collection in memory by list and watch. A [`CacheGroup`] tells when to
//! rebuild a table that is derived from several caches.

mod backoff;
mod bearer;
mod cache;
mod call;
mod client;
mod connector;
mod credentials;
#[cfg(any(test, feature = "fake"))]
pub mod fake;
mod in_pod;
pub mod kubeconfig;
mod master_pool;
mod read;
mod request_failure;
mod resource_name;
mod server;
mod watch;
mod write;

#[cfg(test)]
mod tests;

pub use backoff::Backoff;
pub use bearer::BearerInterceptor;
pub use cache::{Cache, CacheGroup, Change, Selection};
pub use client::{Client, Settings};
pub use credentials::{Credentials, Identity, TlsError, Trust};
pub use in_pod::{InClusterConfig, InClusterError};
pub use kubeconfig::Kubeconfig;
pub use master_pool::Channel;
pub use read::{ListParams, ObjectList};
pub use resource_name::ResourceName;
pub use server::{Server, ServerError};
pub use watch::{Event, WatchParams, WatchStream};
pub use write::{DeleteParams, Patch, Propagation};
pub use xebec_api::error::{ApiError, Reason};
