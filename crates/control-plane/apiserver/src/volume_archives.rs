//! Passes the tar archive of a claim between a user and the claim's node, as it arrives. The master stores none of it.
//!
//! Whoever may create pods in a namespace can read and write its claims. So that right is asked for, and no new one.

use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_model::{persistent_volume_claim, pod};
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_node_rpc::v1::{ExportFolderRequest, ImportFolderRequest};
use xebec_rpc::v1::{ArchivePart, ExportVolumeRequest, ImportVolumeRequest};
use xebec_transport::error::to_status;
use xebec_volume_records::local_path::folder_node;

use crate::authorizer::bound_volume;
use crate::{AccessRequest, ApiServer, RequestContext};

/// The volume of a claim, and the way to its node.
struct ClaimData {
    volume: String,
    node: FoldersClient<Channel>,
}

impl ApiServer {
    pub(crate) async fn export_volume(
        &self,
        ctx: &RequestContext,
        request: ExportVolumeRequest,
    ) -> Result<Streaming<ArchivePart>, Status> {
        let found = self.find_claim_data(ctx, "get", &request.namespace, &request.claim).await;
        let ClaimData { volume, mut node } = found.map_err(|error| to_status(&error))?;
        Ok(node.export(ExportFolderRequest { volume }).await?.into_inner())
    }

    pub(crate) async fn import_volume(
        &self,
        ctx: &RequestContext,
        mut parts: Streaming<ImportVolumeRequest>,
    ) -> Result<(), Status> {
        let first = parts.message().await?.unwrap_or_default();
        let found = self.find_claim_data(ctx, "update", &first.namespace, &first.claim).await;
        let ClaimData { volume, mut node } = found.map_err(|error| to_status(&error))?;
        // The node refuses an archive that ends early.
        let more = parts
            .map_while(|part| Some(ImportFolderRequest { volume: String::new(), data: part.ok()?.data }));
        let parts = tokio_stream::once(ImportFolderRequest { volume, data: first.data }).chain(more);
        node.import(parts).await.map(drop)
    }

    async fn find_claim_data(
        &self,
        ctx: &RequestContext,
        verb: &str,
        namespace: &str,
        claim: &str,
    ) -> Result<ClaimData, ApiError> {
        // The audit log gets the first of them.
        let create_pods = AccessRequest::new("create", "", pod::KIND.plural, namespace, "");
        let use_claim = AccessRequest::new(verb, "", persistent_volume_claim::KIND.plural, namespace, claim);
        for access in [use_claim, create_pods] {
            self.authorize_by_role(ctx, &access).await?;
        }
        let conflict = |cause: &str| ApiError::new(Reason::Conflict, format!("claim {claim:?} {cause}"));
        let volume = bound_volume(&self.state(), namespace, claim);
        let volume = volume.ok_or_else(|| conflict("does not exist, or has no volume yet"))?;
        let node = folder_node(&volume);
        let node =
            node.ok_or_else(|| conflict("is not of a built-in class: copy its files with `xctl cp`"))?;
        tracing::info!(user = ctx.user.name, verb, namespace, claim, "passing on the archive of a claim");
        let channel = self.outbound().node_channel(node).await?;
        Ok(ClaimData { volume: volume.name().to_owned(), node: FoldersClient::new(channel) })
    }
}
