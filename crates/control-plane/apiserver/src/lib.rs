//! The API server: one pipeline for all requests, REST and gRPC.
//!
//! ```text
//!  grpc/ and rest/     ─► authentication ─► authorization ─► flow control ─► verb
//!                                                                            │
//!    ┌───────────────────────────────────────────────────────────────────────┘
//!    ▼   writes                                                    reads: State
//!  decode ─► mutating admission ─► defaulting ─► validation ─► quota ─► propose ─► audit
//! ```
//!
//! A write is decided from one applied [`xebec_state::State`], as a transaction with
//! preconditions. `pipeline/propose.rs` proposes it and decides again if the state changed in
//! between. A read waits for a barrier and then reads a snapshot.
//!
//! [`ApiServer`] owns the parts, and `server.rs` lists what each stage borrows. The server's methods are
//! the verbs in `verbs/` and their driver in `pipeline.rs`. Only the two APIs and code that calls verbs,
//! such as [`pod_streams`] and [`system_objects`], take the whole server.
//!
//! The verbs that other crates call return boxed futures, and a verb takes its body as one. Otherwise each calling
//! crate, and each source of a body, would compile its own copy of the pipeline.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod aggregation;
pub mod audit;
pub mod authentication;
mod authorizer;
pub mod certificate_request;
pub mod clock;
mod compilation_cache;
mod custom_kinds;
#[cfg(any(test, feature = "fake"))]
pub mod fake;
pub mod grpc;
mod history;
pub mod ingress_rules;
mod long_work;
mod object_rules;
mod open_requests;
mod outbound;
mod pagination;
mod pipeline;
pub mod pod_streams;
mod priority_levels;
mod prometheus_metrics;
mod request;
pub mod resource_usage;
pub mod rest;
mod selection;
mod server;
pub mod service_uses;
mod settings;
pub mod store;
pub mod system_objects;
pub mod traffic;
mod verbs;
mod volume_archives;
mod volume_folders;
mod watch_hub;

pub use aggregation::{ApiAggregator, FrontProxy, maintain_api_services, query_metric};
pub use authentication::request_identity::IdentityObserver;
pub use authentication::{node_key, node_lock, service_account};
pub use authorizer::{AccessRequest, Authorizer, DecodedChange, DecodedObjects};
pub use custom_kinds::ServedKinds;
pub use outbound::{NodeDialer, Outbound};
pub use pipeline::{AdmissionControl, Authentication, WebhookFailure};
pub use prometheus_metrics::PrometheusMetrics;
pub use request::context::{
    AUTHENTICATED_GROUP, DEFAULT_TIMEOUT, FieldValidation, MASTERS_GROUP, NODE_USER_PREFIX, NODES_GROUP,
    RequestContext, User, Warnings,
};
pub use request::target::Target;
pub use request::{
    Binding, DeleteOptions, ListOptions, Page, Patch, Propagation, Verb, WatchEvent, WatchKind, WatchOptions,
    WatchStream,
};
pub(crate) use request::{EventBatches, StoredEvent};
pub use server::ApiServer;
pub use settings::pod_security_defaults::PodSecurityDefaults;
pub use settings::{AddressRange, AddressRangeError, ApiServerSettings, OptionalPlugin};
pub use store::{Store, StoreError};

#[cfg(test)]
mod tests;
