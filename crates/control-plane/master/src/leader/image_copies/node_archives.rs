//! The calls about pushed archives to one node, each bounded in time.

use std::time::Duration;

use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::Status;
use tonic::transport::Channel;
use xebec_model::image_push::ImagePush;
use xebec_node_rpc::v1::ListArchivesRequest;
use xebec_node_rpc::v1::images_client::ImagesClient;
use xebec_rpc::v1::{ArchiveId, PushImageRequest};
use xebec_transport::error::to_status;

use crate::leader::LeaderTerm;

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A copy that is slower, with its import, is given up.
const MIN_BYTES_PER_SECOND: u64 = 256 << 10;

pub(super) struct NodeArchives(ImagesClient<Channel>);

impl NodeArchives {
    pub(super) async fn connect(term: &LeaderTerm, node: &str) -> Result<Self, Status> {
        let channel =
            term.context.api.outbound().node_channel(node).await.map_err(|error| to_status(&error))?;
        Ok(Self(ImagesClient::new(channel)))
    }

    pub(super) async fn list(&mut self) -> Result<Vec<ArchiveId>, Status> {
        Ok(within(CALL_TIMEOUT, self.0.list_archives(ListArchivesRequest {})).await?.into_inner().archives)
    }

    pub(super) async fn remove(&mut self, ids: Vec<ArchiveId>) -> Result<(), Status> {
        let removals = async {
            for id in ids {
                self.0.remove_archive(id).await?;
            }
            Ok(())
        };
        within(CALL_TIMEOUT, removals).await
    }

    /// The size and the hash that this node checks are the record's, whatever the source says.
    pub(super) async fn copy_from(&mut self, mut source: Self, push: &ImagePush) -> Result<(), Status> {
        let data = within(CALL_TIMEOUT, source.0.read_archive(archive_id(push))).await?.into_inner();
        let first = PushImageRequest {
            size_bytes: push.size_bytes,
            keep_as: Some(archive_id(push)),
            ..PushImageRequest::default()
        };
        let parts = tokio_stream::once(first).chain(data.map_while(Result::ok));
        let limit = CALL_TIMEOUT + Duration::from_secs(push.size_bytes / MIN_BYTES_PER_SECOND);
        within(limit, self.0.import_missed(parts)).await.map(drop)
    }
}

pub(super) fn archive_id(push: &ImagePush) -> ArchiveId {
    ArchiveId { number: push.number, sha256: push.sha256.clone() }
}

async fn within<T>(limit: Duration, call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    timeout(limit, call)
        .await
        .map_err(|_| Status::deadline_exceeded(format!("a node took more than {limit:?}")))?
}
