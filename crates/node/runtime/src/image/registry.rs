//! A client for the pull side of the distribution protocol. It knows nothing of the store.
//!
//! <https://github.com/opencontainers/distribution-spec/blob/v1.1.0/spec.md#pull>

mod auth;
mod blob;
mod config;
mod credentials;
mod endpoint;
mod http_client;
mod k3s;
mod repository;
mod retry;
#[cfg(test)]
mod tests;
mod tls;

pub use config::{Mirror, RegistriesConfig, RegistryConfig};
pub use credentials::Credentials;
pub(super) use endpoint::{Endpoint, plan_endpoints};
pub(super) use http_client::HttpClient;
pub use k3s::K3S_REGISTRIES_FILE;
pub(super) use repository::Repository;
pub(super) use retry::RetryPolicy;
