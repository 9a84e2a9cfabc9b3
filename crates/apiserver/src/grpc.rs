//! The gRPC API: `xebec.v1.Resources`, `xebec.v1.History` and `xebec.v1.Pods` over [`crate::ApiServer`], and the gate
//! that authenticates calls to every service of the client port.

mod anonymous_calls;
mod awaited_message;
mod call_gate;
mod convert;
mod history;
mod identity;
mod pods;
mod resource_info;
mod resources;

pub use crate::authentication::request_identity::PeerCertificates;
pub use call_gate::guard;
pub use history::HistoryService;
pub use identity::authenticate;
pub use pods::PodsService;
pub use resources::ResourcesService;
