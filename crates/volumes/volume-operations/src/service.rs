//! `xebec.v1.Backups`: the settings of backups, and the requests of users, which it stores for the leader.

mod claim_requests;
mod restore_requests;
mod setup;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::RequestContext;
use xebec_apiserver::grpc::{authenticate, authorize_admin};
use xebec_backup_rules::target_writer::TargetRole;
use xebec_rpc::v1::backups_server::Backups;
use xebec_rpc::v1::{
    BackupOverview, ChosenBackup, ClaimBackupState, ClaimName, DefaultBackups, DescribeBackupsRequest,
    DisableBackupsRequest, EnableBackupsRequest, ListBackupsRequest, ListBackupsResponse,
    PruneBackupsRequest, RestoreVolumeRequest, StartAllBackupsRequest, TakeOverBackupsRequest,
};
use xebec_transport::error::to_status;

use self::claim_requests::UserRequest;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::overview;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::master::VolumeMaster;

/// The service, on one master.
pub struct BackupsService(pub Arc<VolumeMaster>);

impl BackupsService {
    /// Answers with the overview that has a change.
    async fn describe_after(&self, change: Result<(), ApiError>) -> Result<Response<BackupOverview>, Status> {
        let synced = change.and(self.0.barrier().await);
        respond(synced.map(|()| self.describe_now()))
    }

    fn describe_now(&self) -> BackupOverview {
        let state = self.0.state();
        let mut overview = overview(&state, self.0.now());
        let (Some(setting), false) = (&self.0.default_setting, overview.is_enabled) else { return overview };
        overview.default_backups = Some(match setting.read() {
            Ok(plan) => DefaultBackups {
                target: plan.target,
                schedule: plan.schedule_text,
                saved_at: UpkeepRecord::load(&state).default_saved_at.map(rfc3339).unwrap_or_default(),
            },
            // The leader reports the cause as a problem.
            Err(_) => DefaultBackups::default(),
        });
        overview
    }

    fn authorize_admin<T>(&self, request: &Request<T>, action: &str) -> Result<RequestContext, Status> {
        authorize_admin(&self.0.api, request, action).map_err(|error| to_status(&error))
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
        let context = self.authorize_admin(&request, "enable backups")?;
        tracing::info!(user = context.user.name, target = request.get_ref().target, "enabling backups");
        let notices =
            Box::pin(setup::enable(&self.0, request.into_inner())).await.map_err(|it| to_status(&it))?;
        Ok(self.describe_after(Ok(())).await?.map(|overview| BackupOverview { notices, ..overview }))
    }

    async fn take_over(
        &self,
        request: Request<TakeOverBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        let context = self.authorize_admin(&request, "take the target of backups over")?;
        tracing::info!(user = context.user.name, "taking the target of backups over");
        self.describe_after(Box::pin(setup::take_over(&self.0)).await).await
    }

    async fn start_all(
        &self,
        request: Request<StartAllBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        let context = self.authorize_admin(&request, "back up all claims")?;
        self.describe_after(Box::pin(UserRequest { master: &self.0, context }.start_all()).await).await
    }

    async fn disable(
        &self,
        request: Request<DisableBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        let context = self.authorize_admin(&request, "disable backups")?;
        tracing::info!(user = context.user.name, "disabling backups");
        self.describe_after(setup::disable(&self.0).await).await
    }

    async fn describe(
        &self,
        request: Request<DescribeBackupsRequest>,
    ) -> Result<Response<BackupOverview>, Status> {
        self.authorize_admin(&request, "see the settings of backups")?;
        self.describe_after(Ok(())).await
    }

    async fn prune(&self, request: Request<PruneBackupsRequest>) -> Result<Response<BackupOverview>, Status> {
        self.authorize_admin(&request, "prune backups")?;
        let ask = async {
            self.0.barrier().await?;
            check_takes_requests(&self.0)?;
            let role = BackupSettings::load(&self.0.state()).map(|settings| settings.role);
            if let Some(limit) = role.and_then(TargetRole::describe_limit) {
                return Err(refusal(limit));
            }
            UpkeepRecord::edit(&self.0, None, |record| record.prune_requests += 1).await
        };
        self.describe_after(ask.await).await
    }

    async fn list(
        &self,
        request: Request<ListBackupsRequest>,
    ) -> Result<Response<ListBackupsResponse>, Status> {
        respond(Box::pin(self.authenticate(&request)?.list(request.get_ref())).await)
    }

    async fn choose(&self, request: Request<RestoreVolumeRequest>) -> Result<Response<ChosenBackup>, Status> {
        respond(Box::pin(self.authenticate(&request)?.choose(request.get_ref())).await)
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

fn check_takes_requests(master: &VolumeMaster) -> Result<(), ApiError> {
    let settings = BackupSettings::load(&master.state());
    BackupSettings::find_refusal(settings.as_ref()).map_or(Ok(()), |cause| Err(refusal(cause)))
}

/// No other master would do better, so clients do not try one.
fn refusal(cause: impl std::fmt::Display) -> ApiError {
    ApiError::new(Reason::BadRequest, format!("{cause:#}"))
}
