//! The API server: one pipeline for all requests, REST and gRPC, with authentication, RBAC, admission and watches.
//!
//! ```text
//!  grpc/ and rest/     ─► authentication ─► authorization ─► flow control ─► verb
//!                                                                            │
//!    ┌───────────────────────────────────────────────────────────────────────┘
//!    ▼   writes                                                    reads: State
//!  decode ─► mutating admission ─► defaulting ─► validation ─► quota ─► propose ─► audit
//! ```
//!
//! A write is decided from one applied [`xebec_state::State`], as a transaction with preconditions.
//! `pipeline/propose.rs` proposes it and decides again if the state changed in between. A read waits for a read barrier
//! and then reads a snapshot. The server knows the store only as a trait, so its tests run on a store in memory.
//!
//! [`ApiServer`] owns the parts, and `server.rs` lists what each stage borrows. The server's methods are
//! the verbs in `verbs/` and their driver in `pipeline.rs`. Only the two APIs and code that calls verbs,
//! such as [`pod_streams`] and [`system_objects`], take the whole server.
//!
//! The verbs that other crates call return boxed futures, and a verb takes its body as one. Otherwise each calling
//! crate, and each source of a body, would compile its own copy of the pipeline.
//!
//! # Invariants
//!
//! ## Correctness
//!
//! - Every proposal has a random ID, which its events keep. A master that loses the answer looks for that ID, so it
//!   never mistakes another client's write for its own.
//! - A write that is refused or changes nothing never passes Raft, so a lagging master could answer it wrongly. The
//!   master therefore first catches up with every acknowledged write, which is called a *read barrier*. It does the
//!   same before it calls a kind unknown, or refuses credentials.
//! - A custom object is written only if its definition has not changed meanwhile, so an outdated schema never prunes
//!   it.
//! - A master deletes aggregated objects only after a read barrier shows that their namespace still terminates. Its
//!   name may be in use again.
//! - No webhook or policy can lock the cluster. They see neither their own kinds nor the writes that a master needs to
//!   start.
//!
//! ## Access
//!
//! - A client needs an identity for everything but health checks, the version and joining. A node reads only its own
//!   pods and their Secrets, ConfigMaps and claims, but all Nodes, Services, EndpointSlices and NetworkPolicies, and
//!   what policies need of other pods.
//! - What reaches beyond a namespace is open only to whoever may do the same in `kube-system`.
//! - A gRPC call is authenticated before its message is read, and a body is decoded only after authorization. So a
//!   stranger causes little work.
//! - A forwarded request never carries the caller's credentials. A `proxy` request goes only to a pod or a node,
//!   through that node's agent, so a user cannot make the master itself connect to an address.
//!
//! ## Under load
//!
//! - Each request holds one of a fixed number of *seats*. A priority level always gets its own seats, and its users or
//!   namespaces take turns. `system:masters` needs no seat, so an administrator can always get in.
//! - A request takes its seat only after its body has arrived, so a slow sender delays nobody else.
//! - Large requests share a few slots, and run beside the threads that serve the others. The audit log never delays a
//!   request.
//! - Lists and watches copy stored bytes, because decoded objects take several times the memory. Only a conversion, a
//!   computed field or a form other than compact JSON decodes them.
//! - A write wakes only the watchers that it may concern. A watcher is a position among the recent events and has no
//!   queue, so a slow one costs no memory.
//! - An answer counts against its tenant's share until its bytes have left the HTTP server, so clients that do not read
//!   hold a bounded amount.
//! - A quota counts most kinds by their keys, and remembers what it has measured of the others. So a write does not
//!   decode its namespace.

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
pub use authorizer::namespace_wall::record_present_reach;
pub use authorizer::{AccessRequest, Authorizer, DecodedChange, DecodedObjects};
pub use custom_kinds::ServedKinds;
pub use history::SecretSeal;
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
pub use volume_folders::FolderListings;

#[cfg(test)]
mod tests;
