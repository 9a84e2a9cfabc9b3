//! Tunnels. A master never connects to a node: it asks the agent to open a stream, and calls the node's gRPC
//! services through that stream.

use futures::{StreamExt, stream};
use tokio::io::AsyncWriteExt;
use tonic::Status;
use xebec_client::Channel;
use xebec_node_rpc::v1::csi_relay_server::CsiRelayServer;
use xebec_node_rpc::v1::folders_server::FoldersServer;
use xebec_node_rpc::v1::images_server::ImagesServer;
use xebec_node_rpc::v1::node_server::NodeServer;
use xebec_node_rpc::v1::packages_server::PackagesServer;
use xebec_node_rpc::v1::stats_server::StatsServer;
use xebec_package::PackageInstaller;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;
use xebec_transport::{MAX_HTTP2_FRAME_BYTES, tunnel};
use xebec_volume_backup::MAX_MESSAGE_BYTES as MAX_JOB_MESSAGE_BYTES;

use super::csi_relay::CsiRelayService;
use super::folder_service::FolderService;
use super::image_service::ImageService;
use super::node_service::NodeService;
use super::stats_service::StatsService;

/// The services that masters call through tunnels.
#[derive(Clone)]
pub(crate) struct TunnelServer {
    pub(crate) node: NodeService,
    pub(crate) stats: StatsService,
    pub(crate) csi: CsiRelayService,
    pub(crate) images: ImageService,
    /// A hollow node has none.
    pub(crate) folders: Option<FolderService>,
    pub(crate) packages: PackageInstaller,
}

impl TunnelServer {
    /// Serves the services of `xebec.node.v1` over a tunnel that the master requested.
    pub(super) async fn serve(self, channel: Channel, tunnel_id: String) -> Result<(), Status> {
        let (tunnel_end, server_end) = tokio::io::duplex(tunnel::BUFFER_BYTES);
        let (reader, mut writer) = tokio::io::split(tunnel_end);
        let first = v1::TunnelFrame { tunnel_id, data: bytes::Bytes::new() };
        let outgoing =
            tunnel::read_frames(reader).map(|data| v1::TunnelFrame { tunnel_id: String::new(), data });
        let frames = stream::iter([first]).chain(outgoing);
        let mut incoming = NodesClient::new(channel).tunnel(frames).await?.into_inner();
        // A server stops at the end of its incoming stream. This stream never ends, so that the server lasts as
        // long as its connection.
        let connections = stream::iter([Ok::<_, std::io::Error>(server_end)]).chain(stream::pending());
        let server = tonic::transport::Server::builder()
            .max_frame_size(MAX_HTTP2_FRAME_BYTES)
            .add_service(NodeServer::new(self.node))
            .add_service(StatsServer::new(self.stats))
            .add_service(CsiRelayServer::new(self.csi))
            .add_service(ImagesServer::new(self.images))
            .add_service(PackagesServer::new(self.packages))
            .add_optional_service(
                self.folders
                    .map(|it| FoldersServer::new(it).max_decoding_message_size(MAX_JOB_MESSAGE_BYTES)),
            )
            .serve_with_incoming(connections);
        let pump = async move {
            while let Some(frame) = incoming.message().await? {
                if writer.write_all(&frame.data).await.is_err() {
                    break;
                }
            }
            Ok(())
        };
        tokio::select! {
            served = server => served.map_err(|error| Status::internal(error.to_string())),
            pumped = pump => pumped,
        }
    }
}
