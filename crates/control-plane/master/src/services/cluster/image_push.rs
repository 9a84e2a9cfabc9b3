//! Passes an image archive on to a node, as it arrives. The master stores none of it.

use tokio_stream::StreamExt as _;
use tonic::{Status, Streaming};
use xebec_apiserver::Outbound;
use xebec_node_rpc::v1::images_client::ImagesClient;
use xebec_rpc::v1::{PushImageRequest, PushImageResponse};
use xebec_transport::error::to_status;

pub(super) async fn relay(
    outbound: &Outbound,
    mut parts: Streaming<PushImageRequest>,
) -> Result<PushImageResponse, Status> {
    let first = parts.message().await?.filter(|first| !first.node.is_empty());
    let first = first.ok_or_else(|| Status::invalid_argument("node: name it in the first message"))?;
    let channel = outbound.node_channel(&first.node).await.map_err(|error| to_status(&error))?;
    // The node knows the size, and refuses an archive that ends early.
    let parts = tokio_stream::once(first).chain(parts.map_while(Result::ok));
    Ok(ImagesClient::new(channel).import(parts).await?.into_inner())
}
