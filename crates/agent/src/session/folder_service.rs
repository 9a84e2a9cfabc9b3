//! `xebec.node.v1.Folders`: lists and purges the folders of this node's local-path volumes.

use std::path::Path;
use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_api::time::rfc3339;
use xebec_rpc::node::v1::folders_server::Folders;
use xebec_rpc::node::v1::{ListFoldersRequest, ListFoldersResponse};
use xebec_rpc::v1::volume_folder::State;
use xebec_rpc::v1::{self, PurgeVolumeRequest, PurgeVolumeResponse};

use super::unavailable;
use crate::volume_folders::VolumeFolders;
use crate::volume_folders::store::VolumeFolder;

#[derive(Clone)]
pub(crate) struct FolderService(pub(crate) Arc<VolumeFolders>);

impl FolderService {
    fn describe(&self, folder: VolumeFolder) -> v1::VolumeFolder {
        let path = self.0.store.path(&folder);
        let kept_until = folder.deleted_at().and_then(|time| time.checked_add(self.0.retention).ok());
        let state = if kept_until.is_some() { State::Kept } else { State::Orphaned };
        let owner = folder.owner.unwrap_or_default();
        v1::VolumeFolder {
            volume: folder.volume,
            path: path.display().to_string(),
            state: state.into(),
            namespace: owner.namespace,
            claim: owner.claim,
            claim_uid: owner.claim_uid,
            used_bytes: self.0.sizes.used_bytes(&path),
            kept_until: kept_until.map(rfc3339).unwrap_or_default(),
            ..v1::VolumeFolder::default()
        }
    }
}

#[tonic::async_trait]
impl Folders for FolderService {
    async fn list(
        &self,
        request: Request<ListFoldersRequest>,
    ) -> Result<Response<ListFoldersResponse>, Status> {
        let ListFoldersRequest { namespace, with_sizes } = request.into_inner();
        let mut folders = self.0.list().await.map_err(unavailable)?;
        if !namespace.is_empty() {
            folders.retain(|folder| folder.owner.as_ref().is_none_or(|owner| owner.namespace == namespace));
        }
        if with_sizes {
            self.0.sizes.refresh(folders.iter().map(|folder| self.0.store.path(folder)).collect()).await;
        }
        let folders = folders.into_iter().map(|folder| self.describe(folder)).collect();
        Ok(Response::new(ListFoldersResponse { folders }))
    }

    async fn purge(
        &self,
        request: Request<PurgeVolumeRequest>,
    ) -> Result<Response<PurgeVolumeResponse>, Status> {
        let path = request.into_inner().path;
        let folders = self.0.clone();
        // A task of its own keeps its turn until the folder is gone, also if the caller leaves.
        let removal = tokio::spawn(async move { folders.purge(Path::new(&path)).await });
        if removal.await.map_err(unavailable)?.map_err(unavailable)? {
            return Ok(Response::new(PurgeVolumeResponse {}));
        }
        Err(Status::failed_precondition(
            "path: no such folder, or a pod or a claim needs it: see `xctl volume list -A`",
        ))
    }
}
