//! What a user may ask about the backups of a claim. Each request needs rights to the claim, and none of its own.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::{AccessRequest, RequestContext, Target};
use xebec_backup_rules::choice::BackupScope;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_rpc::v1::{ClaimBackupState, ClaimName, ListBackupsRequest, ListBackupsResponse};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::{check_takes_requests, refusal};
use crate::backups::catalog::TargetBackups;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{BoundClaim, find_namespace_uid};
use crate::backups::target::BackupTarget;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::master::VolumeMaster;

const COMPONENT: &str = "volume-backups";
const MAX_ATTEMPTS: usize = 5;

pub(super) struct UserRequest<'a> {
    pub(super) master: &'a VolumeMaster,
    pub(super) context: RequestContext,
}

impl UserRequest<'_> {
    pub(super) async fn list(self, request: &ListBackupsRequest) -> Result<ListBackupsResponse, ApiError> {
        let ListBackupsRequest { namespace, claim } = request;
        self.authorize("list", CLAIMS.plural, namespace, "").await?;
        let backups = self.list_all().await?;
        let uid = self.find_visible_uid(namespace);
        let scope = BackupScope { namespace, namespace_uid: uid.as_deref() };
        let listed = backups.listing.oldest_first().iter().filter(|it| {
            (namespace.is_empty() || scope.contains(it)) && (claim.is_empty() || it.name.claim == *claim)
        });
        Ok(ListBackupsResponse { backups: listed.map(|entry| backups.describe(entry)).collect() })
    }

    pub(super) async fn get_state(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        self.authorize("get", CLAIMS.plural, &name.namespace, &name.claim).await?;
        self.describe_claim(&name.namespace, &name.claim)
    }

    pub(super) async fn start(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        self.authorize("update", CLAIMS.plural, &name.namespace, &name.claim).await?;
        check_takes_requests(self.master)?;
        let ask = |volume: &mut Object| match VolumeOperation::from_volume(volume) {
            Some(operation) if !operation.allows_backup() => Err(refusal(operation.describe_obstacle())),
            _ => {
                request_backup(volume);
                Ok(())
            }
        };
        self.edit_volume(&name.namespace, &name.claim, ask).await?;
        self.describe_claim(&name.namespace, &name.claim)
    }

    /// For an administrator. A claim that is busy with something else gets its backup afterwards.
    pub(super) async fn start_all(self) -> Result<(), ApiError> {
        self.master.barrier().await?;
        let is_enabled = BackupSettings::load(&self.master.state()).is_some_and(|it| it.is_enabled);
        let mut claims = Vec::new();
        // The default setting has only the objects.
        if is_enabled || self.master.default_setting.is_none() {
            check_takes_requests(self.master)?;
            claims = BoundClaim::list(&self.master.state());
        }
        for bound in claims.iter().filter(|bound| bound.is_backed_up()) {
            let ask = |volume: &mut Object| {
                request_backup(volume);
                Ok(())
            };
            self.edit_volume(bound.claim.namespace(), bound.claim.name(), ask).await?;
        }
        UpkeepRecord::edit(self.master, None, |record| record.objects_requests += 1).await
    }

    pub(super) fn describe_claim(&self, namespace: &str, claim: &str) -> Result<ClaimBackupState, ApiError> {
        let mut state = describe(&self.find_volume(namespace, claim)?);
        if let Err(refused) = check_takes_requests(self.master) {
            state.is_backup_requested = false;
            state.backup_error = refused.message;
        }
        Ok(state)
    }

    pub(super) async fn authorize(
        &self,
        verb: &str,
        resource: &str,
        namespace: &str,
        name: &str,
    ) -> Result<(), ApiError> {
        self.master
            .api
            .authorize_by_role(&self.context, &AccessRequest::new(verb, "", resource, namespace, name))
            .await
    }

    /// `None` for a user who sees the claims of all namespaces, and so also the backups of earlier ones.
    pub(super) fn find_visible_uid(&self, namespace: &str) -> Option<String> {
        let state = self.master.state();
        let everywhere = AccessRequest::new("list", "", CLAIMS.plural, "", "");
        let sees_all = self.master.api.authorizer().allows_by_role(&state, &self.context.user, &everywhere);
        (!sees_all).then(|| find_namespace_uid(&state, namespace))
    }

    pub(super) async fn list_all(&self) -> Result<TargetBackups, ApiError> {
        let target = BackupTarget::load(self.master).map_err(refusal)?.for_user();
        TargetBackups::list(self.master, &target).await.map_err(refusal)
    }

    pub(super) fn find_volume(&self, namespace: &str, claim: &str) -> Result<Object, ApiError> {
        let bound = BoundClaim::find(&self.master.state(), namespace, claim);
        let volume = bound
            .ok_or_else(|| refusal(format!("claim {claim:?} does not exist, or has no volume yet")))?
            .volume;
        if folder_node(&volume).is_none() {
            return Err(refusal(format!("claim {claim:?} is not of a built-in class, so it has no backups")));
        }
        Ok(volume)
    }

    /// In the masters' own name: a tenant has no right to volumes.
    pub(super) async fn edit_volume(
        &self,
        namespace: &str,
        claim: &str,
        change: impl Fn(&mut Object) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let mut attempts = 1;
        loop {
            let mut volume = self.find_volume(namespace, claim)?;
            change(&mut volume)?;
            let target = Target::from_object(&volume)?;
            match self.master.api.update(&RequestContext::internal(COMPONENT), &target, volume).await {
                Err(error) if error.reason == Reason::Conflict && attempts < MAX_ATTEMPTS => attempts += 1,
                outcome => return outcome.map(drop),
            }
            self.master.barrier().await?;
        }
    }
}

fn request_backup(volume: &mut Object) {
    let mut status = BackupStatus::from_volume(volume);
    status.requests += 1;
    status.set(volume);
}

fn describe(volume: &Object) -> ClaimBackupState {
    let status = BackupStatus::from_volume(volume);
    let mut state = ClaimBackupState {
        is_backup_requested: status.is_requested(),
        last_backup_id: status.last.map(|last| last.id).unwrap_or_default(),
        backup_error: status.error,
        done_bytes: status.read_bytes,
        ..ClaimBackupState::default()
    };
    if let Some(order) = RestoreOrder::from_volume(volume) {
        if order.phase != RestorePhase::Failed {
            state.done_bytes = order.copied_bytes;
            state.total_bytes = order.total_bytes;
        }
        state.restore_phase = format!("{:?}", order.phase);
        state.restore_error = order.error;
        if let BackupChoice::Named(source) = order.backup {
            state.restore_source = source;
        }
    }
    state
}
