//! The gRPC API: `xebec.v1.Resources`, `History`, `Pods` and `Volumes` over [`crate::ApiServer`], and the gate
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
mod volumes;

use std::sync::Arc;

use tonic::service::Routes;
use xebec_rpc::v1::history_server::HistoryServer;
use xebec_rpc::v1::pods_server::PodsServer;
use xebec_rpc::v1::resources_server::ResourcesServer;
use xebec_rpc::v1::volumes_server::VolumesServer;

use self::volumes::VolumesService;
use crate::ApiServer;

pub use crate::authentication::request_identity::PeerCertificates;
pub use call_gate::guard;
pub use history::HistoryService;
pub use identity::{authenticate, authorize_admin};
pub use pods::PodsService;
pub use resources::ResourcesService;

/// The services, still without the [`guard`]. Their types are erased, so only this crate compiles them.
#[must_use]
pub fn routes(server: &Arc<ApiServer>) -> Routes {
    Routes::new(ResourcesServer::new(ResourcesService::new(server.clone())))
        .add_service(HistoryServer::new(HistoryService(server.clone())))
        .add_service(PodsServer::new(PodsService::new(server.clone())))
        .add_service(VolumesServer::new(VolumesService(server.clone())))
}
