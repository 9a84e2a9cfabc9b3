//! `xebec.v1.Backups`: the settings of backups, and the requests of users, which it stores for the leader.

mod claim_requests;
mod setup;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apiserver::grpc::authenticate;
use xebec_rpc::v1::backups_server::Backups;
use xebec_rpc::v1::{
    BackupOverview, ClaimBackupState, ClaimName, DescribeBackupsRequest, DisableBackupsRequest,
    EnableBackupsRequest, ListBackupsRequest, ListBackupsResponse, PruneBackupsRequest, RestoreVolumeRequest,
};
use xebec_transport::error::to_status;

use self::claim_requests::UserRequest;
use super::cluster::api_error;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::overview;
use crate::backups::target::NOT_ENABLED;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::master::MasterContext;

pub(crate) struct BackupsService(pub Arc<MasterContext>);

impl BackupsService {
    /// Answers with the overview that has a change.
    async fn describe_after(&self, change: Result<(), ApiError>) -> Result<Response<BackupOverview>, Status> {
        let synced = change.and(self.0.node.barrier().await.map_err(api_error));
        respond(synced.map(|()| overview(&self.0.node.state(), self.0.now())))
    }

    fn authenticate<T>(&self, request: &Request<T>) -> Result<UserRequest<'_>, Status> {
        let context = authenticate(&self.0.api, request).map_err(|error| to_status(&error))?;
        Ok(UserRequest { master: &self.0, context })
    }
}

#[tonic::async_trait]
impl Backups for BackupsService {
    async fn enable(
        &self,
        request: Request<EnableBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        let context = self.0.authorize_admin(&request, "enable backups")?;
        tracing::info!(user = context.user.name, target = request.get_ref().target, "enabling backups");
        self.describe_after(Box::pin(setup::enable(&self.0, request.into_inner())).await).await
    }

    async fn disable(
        &self,
        request: Request<DisableBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        let context = self.0.authorize_admin(&request, "disable backups")?;
        tracing::info!(user = context.user.name, "disabling backups");
        self.describe_after(setup::disable(&self.0).await).await
    }

    async fn describe(
        &self,
        request: Request<DescribeBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        self.0.authorize_admin(&request, "see the settings of backups")?;
        self.describe_after(Ok(())).await
    }

    async fn prune(&self, request: Request<PruneBackupsRequest>) -> Result<Response<BackupOverview>, Status> {
        self.0.authorize_admin(&request, "prune backups")?;
        let ask = async {
            self.0.node.barrier().await.map_err(api_error)?;
            check_enabled(&self.0)?;
            UpkeepRecord::edit(&self.0.node, None, |record| record.prune_requests += 1).await
        };
        self.describe_after(ask.await).await
    }

    async fn list(
        &self,
        request: Request<ListBackupsRequest>,
    ) -> Result<Response<ListBackupsResponse>, Status> {
        respond(Box::pin(self.authenticate(&request)?.list(request.get_ref())).await)
    }

    async fn start(&self, request: Request<ClaimName>) -> Result<Response<ClaimBackupState>, Status> {
        respond(Box::pin(self.authenticate(&request)?.start(request.get_ref())).await)
    }

    async fn restore(
        &self,
        request: Request<RestoreVolumeRequest>,
    ) -> Result<Response<ClaimBackupState>, Status> {
        respond(Box::pin(self.authenticate(&request)?.restore(request.get_ref())).await)
    }

    async fn cancel_restore(
        &self,
        request: Request<ClaimName>,
    ) -> Result<Response<ClaimBackupState>, Status> {
        respond(Box::pin(self.authenticate(&request)?.cancel_restore(request.get_ref())).await)
    }

    async fn get_state(&self, request: Request<ClaimName>) -> Result<Response<ClaimBackupState>, Status> {
        respond(Box::pin(self.authenticate(&request)?.get_state(request.get_ref())).await)
    }
}

fn respond<T>(outcome: Result<T, ApiError>) -> Result<Response<T>, Status> {
    outcome.map(Response::new).map_err(|error| to_status(&error))
}

fn check_enabled(master: &MasterContext) -> Result<(), ApiError> {
    let is_enabled = BackupSettings::load(&master.node.state()).is_some_and(|settings| settings.is_enabled);
    if is_enabled { Ok(()) } else { Err(refusal(NOT_ENABLED)) }
}

/// No other master would do better, so clients do not try one.
fn refusal(cause: impl std::fmt::Display) -> ApiError {
    ApiError::new(Reason::BadRequest, format!("{cause:#}"))
}
