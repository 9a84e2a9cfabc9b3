//! The calls to the node service of a CSI driver.

use std::path::Path;
use std::time::Duration;

use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::plugins::proto::csi::node_client::NodeClient;
use crate::plugins::proto::csi::node_service_capability::{self, rpc};
use crate::plugins::proto::csi::{
    NodeExpandVolumeRequest, NodeGetCapabilitiesRequest, NodeGetInfoRequest, NodeGetInfoResponse,
    NodePublishVolumeRequest, NodeStageVolumeRequest, NodeUnpublishVolumeRequest, NodeUnstageVolumeRequest,
};
use crate::plugins::{PluginConnection, PluginError, call_plugin};

/// The kubelet's limit. Staging may format a disk.
const VOLUME_CALL_TIMEOUT: Duration = Duration::from_secs(120);
const QUERY_TIMEOUT: Duration = Duration::from_secs(30);

/// An optional part of the node service.
pub(super) type DriverCapability = rpc::Type;

/// A connection to a driver.
pub(super) struct DriverClient(PluginConnection);

impl DriverClient {
    pub(super) async fn connect(socket: &Path) -> Result<Self, PluginError> {
        PluginConnection::open(socket).await.map(Self)
    }

    fn node(&self) -> NodeClient<Channel> {
        NodeClient::new(self.0.channel())
    }

    pub(super) async fn info(&self) -> Result<NodeGetInfoResponse, PluginError> {
        call_plugin("NodeGetInfo", QUERY_TIMEOUT, self.node().node_get_info(NodeGetInfoRequest {})).await
    }

    pub(super) async fn capabilities(&self) -> Result<Vec<DriverCapability>, PluginError> {
        let mut node = self.node();
        let call = node.node_get_capabilities(NodeGetCapabilitiesRequest {});
        let all = call_plugin("NodeGetCapabilities", QUERY_TIMEOUT, call).await?.capabilities;
        let kinds = all.into_iter().filter_map(|capability| capability.r#type);
        Ok(kinds.map(|node_service_capability::Type::Rpc(call)| call.r#type()).collect())
    }

    pub(super) async fn stage(&self, request: NodeStageVolumeRequest) -> Result<(), PluginError> {
        call_plugin("NodeStageVolume", VOLUME_CALL_TIMEOUT, self.node().node_stage_volume(request))
            .await
            .map(drop)
    }

    pub(super) async fn publish(&self, request: NodePublishVolumeRequest) -> Result<(), PluginError> {
        call_plugin("NodePublishVolume", VOLUME_CALL_TIMEOUT, self.node().node_publish_volume(request))
            .await
            .map(drop)
    }

    pub(super) async fn expand(&self, request: NodeExpandVolumeRequest) -> Result<(), PluginError> {
        call_plugin("NodeExpandVolume", VOLUME_CALL_TIMEOUT, self.node().node_expand_volume(request))
            .await
            .map(drop)
    }

    pub(super) async fn unpublish(&self, handle: &str, target_path: String) -> Result<(), PluginError> {
        let request = NodeUnpublishVolumeRequest { volume_id: handle.to_owned(), target_path };
        let call = async { unless_unknown(self.node().node_unpublish_volume(request).await) };
        call_plugin("NodeUnpublishVolume", VOLUME_CALL_TIMEOUT, call).await
    }

    pub(super) async fn unstage(&self, handle: &str, staging_target_path: String) -> Result<(), PluginError> {
        let request = NodeUnstageVolumeRequest { volume_id: handle.to_owned(), staging_target_path };
        let call = async { unless_unknown(self.node().node_unstage_volume(request).await) };
        call_plugin("NodeUnstageVolume", VOLUME_CALL_TIMEOUT, call).await
    }
}

/// There is nothing to undo for a volume that the driver does not know, such as one with a mistyped handle.
fn unless_unknown<T>(answer: Result<Response<T>, Status>) -> Result<Response<()>, Status> {
    match answer {
        Err(status) if status.code() != Code::NotFound => Err(status),
        _ => Ok(Response::new(())),
    }
}
