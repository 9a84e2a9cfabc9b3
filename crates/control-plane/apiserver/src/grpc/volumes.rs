//! The service `xebec.v1.Volumes`.

use std::sync::Arc;

use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::v1::volumes_server::Volumes;
use xebec_rpc::v1::{
    ArchivePart, ExportVolumeRequest, ImportVolumeRequest, ImportVolumeResponse, ListVolumesRequest,
    ListVolumesResponse, PurgeVolumeRequest, PurgeVolumeResponse,
};
use xebec_transport::error::to_status;

use super::authenticate;
use crate::ApiServer;
use crate::open_requests::LazyAnswer;

pub(super) struct VolumesService(pub(super) Arc<ApiServer>);

#[tonic::async_trait]
impl Volumes for VolumesService {
    type ExportStream = Streaming<ArchivePart>;

    async fn list(
        &self,
        request: Request<ListVolumesRequest>,
    ) -> Result<Response<ListVolumesResponse>, Status> {
        let ctx = authenticate(&self.0, &request).map_err(|error| to_status(&error))?;
        let listed = self.0.list_volume_folders(&ctx, &request.get_ref().namespace).await;
        listed.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn purge(
        &self,
        request: Request<PurgeVolumeRequest>,
    ) -> Result<Response<PurgeVolumeResponse>, Status> {
        let ctx = authenticate(&self.0, &request).map_err(|error| to_status(&error))?;
        self.0.purge_volume_folder(&ctx, request.into_inner()).await.map_err(|error| to_status(&error))?;
        Ok(Response::new(PurgeVolumeResponse {}))
    }

    async fn export(
        &self,
        request: Request<ExportVolumeRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        let ctx = authenticate(&self.0, &request).map_err(|error| to_status(&error))?;
        let mut response = Response::new(self.0.export_volume(&ctx, request.into_inner()).await?);
        response.extensions_mut().insert(LazyAnswer::Stream);
        Ok(response)
    }

    async fn import(
        &self,
        request: Request<Streaming<ImportVolumeRequest>>,
    ) -> Result<Response<ImportVolumeResponse>, Status> {
        let ctx = authenticate(&self.0, &request).map_err(|error| to_status(&error))?;
        self.0.import_volume(&ctx, request.into_inner()).await?;
        Ok(Response::new(ImportVolumeResponse {}))
    }
}
