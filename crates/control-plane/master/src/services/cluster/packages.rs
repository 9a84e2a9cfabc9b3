//! Answers the calls of `xctl cluster upgrade` for this master, and passes those for a node on to it.

use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use xebec_node_rpc::v1::packages_client::PackagesClient;
use xebec_package::PackageInstaller;
use xebec_rpc::v1::{
    DescribeHostRequest, DescribeHostResponse, InstallPackageRequest, InstallPackageResponse,
};
use xebec_transport::error::to_status;

use crate::master::MasterContext;

pub(super) async fn describe_host(
    master: &MasterContext,
    request: DescribeHostRequest,
) -> Result<DescribeHostResponse, Status> {
    if request.node.is_empty() {
        return own_installer(master).describe().await;
    }
    Ok(node_installer(master, &request.node).await?.describe_host(request).await?.into_inner())
}

pub(super) async fn install(
    master: &MasterContext,
    user: &str,
    mut parts: Streaming<InstallPackageRequest>,
) -> Result<InstallPackageResponse, Status> {
    let first = parts.message().await?.unwrap_or_default();
    tracing::info!(user, node = first.node, "receiving a package");
    if first.node.is_empty() {
        return own_installer(master).install(first, parts).await;
    }
    let mut node = node_installer(master, &first.node).await?;
    // The node knows the size, and refuses a package that ends early.
    Ok(node.install_package(tokio_stream::once(first).chain(parts.map_while(Result::ok))).await?.into_inner())
}

fn own_installer(master: &MasterContext) -> PackageInstaller {
    PackageInstaller { is_allowed: master.config.allow_upgrades }
}

async fn node_installer(master: &MasterContext, node: &str) -> Result<PackagesClient<Channel>, Status> {
    master.api.outbound().node_channel(node).await.map(PackagesClient::new).map_err(|error| to_status(&error))
}
