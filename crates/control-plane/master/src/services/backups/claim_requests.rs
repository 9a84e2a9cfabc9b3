//! What a user may ask about the backups of a claim. Each request needs rights to the claim, and none of its own.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::{AccessRequest, RequestContext, Target};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_model::{condition, pod};
use xebec_rpc::v1::{
    ClaimBackupState, ClaimName, ListBackupsRequest, ListBackupsResponse, RestoreVolumeRequest, VolumeBackup,
};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replicated::ReplicationSupport;
use xebec_volume_records::replication::{CopySide, ReplicatedVolume};
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_move::MOVE_TO;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::{check_enabled, refusal};
use crate::backups::catalog::BackupScope;
use crate::backups::survey::{BoundClaim, find_namespace_uid, find_node};
use crate::backups::target::{BackupTarget, NOT_ENABLED};
use crate::leader::volume_restores::{check_fit, new_order_id};
use crate::master::MasterContext;
use crate::services::cluster::api_error;

const COMPONENT: &str = "volume-backups";
const MAX_ATTEMPTS: usize = 5;

pub(super) struct UserRequest<'a> {
    pub(super) master: &'a MasterContext,
    pub(super) context: RequestContext,
}

impl UserRequest<'_> {
    pub(super) async fn list(self, request: &ListBackupsRequest) -> Result<ListBackupsResponse, ApiError> {
        let ListBackupsRequest { namespace, claim } = request;
        self.authorize("list", CLAIMS.plural, namespace, "").await?;
        let mut backups = self.list_all().await?;
        let uid = self.find_visible_uid(namespace);
        let scope = BackupScope { namespace, namespace_uid: uid.as_deref() };
        backups.retain(|it| {
            (namespace.is_empty() || scope.contains(it)) && (claim.is_empty() || it.claim == *claim)
        });
        Ok(ListBackupsResponse { backups })
    }

    pub(super) async fn get_state(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        self.authorize("get", CLAIMS.plural, &name.namespace, &name.claim).await?;
        let mut state = describe(&self.find_volume(&name.namespace, &name.claim)?);
        if state.is_backup_requested && check_enabled(self.master).is_err() {
            state.is_backup_requested = false;
            NOT_ENABLED.clone_into(&mut state.backup_error);
        }
        Ok(state)
    }

    pub(super) async fn start(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        self.authorize("update", CLAIMS.plural, &name.namespace, &name.claim).await?;
        check_enabled(self.master)?;
        let ask = |volume: &mut Object| {
            check_not_moving(volume)?;
            if RestoreOrder::find_active(volume).is_some() {
                return Err(refusal("the claim is being restored: wait for that"));
            }
            let mut status = BackupStatus::from_volume(volume);
            status.requests += 1;
            status.set(volume);
            Ok(())
        };
        self.edit_volume(&name.namespace, &name.claim, ask).await
    }

    /// It shows the data to the claim's pods, and ends them.
    pub(super) async fn restore(self, request: &RestoreVolumeRequest) -> Result<ClaimBackupState, ApiError> {
        let RestoreVolumeRequest { namespace, claim, backup, node } = request;
        self.authorize("update", CLAIMS.plural, namespace, claim).await?;
        for verb in ["create", "delete"] {
            self.authorize(verb, pod::KIND.plural, namespace, "").await?;
        }
        let volume = self.find_volume(namespace, claim)?;
        if !node.is_empty() {
            self.authorize("update", VOLUMES.plural, "", volume.name()).await?;
            self.check_new_node(&volume, node)?;
        }
        let uid = find_namespace_uid(&self.master.node.state(), namespace);
        let scope = BackupScope { namespace, namespace_uid: Some(&uid) };
        let choice = BackupChoice::Named(if backup.is_empty() { claim } else { backup }.clone());
        let backup = scope.choose(&self.list_all().await?, claim, &choice).map_err(refusal)?;
        check_fit(&backup, &volume).map_err(refusal)?;
        tracing::info!(user = self.context.user.name, namespace, claim, backup.id, "ordering a restore");
        let order = |volume: &mut Object| {
            check_not_moving(volume)?;
            let earlier = RestoreOrder::find_active(volume);
            if node.is_empty() && earlier.as_ref().is_some_and(|it| it.phase == RestorePhase::Replacing) {
                return Err(refusal("the claim's data is being replaced: wait for that, or for its node"));
            }
            let mut order = RestoreOrder::new(new_order_id(), BackupChoice::Named(backup.id.clone()));
            order.node = Some(node.clone()).filter(|node| !node.is_empty());
            order.is_empty = order.node.is_some() || earlier.is_some_and(|it| it.is_empty);
            let lacks_primary = ReplicatedVolume::from_volume(volume)
                .is_some_and(|it| !it.record.is_current(it.record.primary()));
            if lacks_primary && !order.is_empty {
                return Err(refusal(
                    "the claim's primary copy is not current: see `xctl why`, or give up both copies by naming a node with --node",
                ));
            }
            order.set(volume);
            Ok(())
        };
        self.edit_volume(namespace, claim, order).await
    }

    pub(super) async fn cancel_restore(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        self.authorize("update", CLAIMS.plural, &name.namespace, &name.claim).await?;
        let cancel = |volume: &mut Object| match RestoreOrder::find_active(volume) {
            None => Err(refusal("the claim is not being restored")),
            Some(order) if order.phase == RestorePhase::Replacing => Err(refusal(
                "the claim's data is being replaced already: the earlier data is kept on its node",
            )),
            Some(order) if !order.can_go_back() => Err(refusal(
                "the claim may have no data to go back to: restore another backup, or delete the claim",
            )),
            // Whoever waits for the restore must not take its end for a success.
            Some(order) => {
                let error = "the restore was canceled".to_owned();
                RestoreOrder { phase: RestorePhase::Failed, error, ..order }.set(volume);
                Ok(())
            }
        };
        self.edit_volume(&name.namespace, &name.claim, cancel).await
    }

    async fn authorize(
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
    fn find_visible_uid(&self, namespace: &str) -> Option<String> {
        let state = self.master.node.state();
        let everywhere = AccessRequest::new("list", "", CLAIMS.plural, "", "");
        let sees_all = self.master.api.authorizer().allows_by_role(&state, &self.context.user, &everywhere);
        (!sees_all).then(|| find_namespace_uid(&state, namespace))
    }

    async fn list_all(&self) -> Result<Vec<VolumeBackup>, ApiError> {
        let target = BackupTarget::load(self.master).map_err(refusal)?;
        self.master.backup_catalog.list(&target).await.map_err(refusal)
    }

    fn find_volume(&self, namespace: &str, claim: &str) -> Result<Object, ApiError> {
        let bound = BoundClaim::find(&self.master.node.state(), namespace, claim);
        let volume = bound
            .ok_or_else(|| refusal(format!("claim {claim:?} does not exist, or has no volume yet")))?
            .volume;
        if folder_node(&volume).is_none() {
            return Err(refusal(format!("claim {claim:?} is not of a built-in class, so it has no backups")));
        }
        Ok(volume)
    }

    fn check_new_node(&self, volume: &Object, node: &str) -> Result<(), ApiError> {
        let state = self.master.node.state();
        let is_ready =
            |name: &str| find_node(&state, name).is_some_and(|node| condition::is_true(&node, "Ready"));
        let stored = ReplicatedVolume::from_volume(volume);
        let with_data =
            stored.as_ref().map_or_else(|| Vec::from_iter(folder_node(volume)), list_current_nodes);
        if let Some(current) = with_data.into_iter().find(|name| is_ready(name)) {
            return Err(refusal(format!(
                "node: the claim's node {current} is ready: restore it there, and then move it"
            )));
        }
        if !is_ready(node) {
            return Err(refusal(format!("node: {node:?} does not exist, or is not ready")));
        }
        let support = find_node(&state, node).as_ref().map(ReplicationSupport::from_node).unwrap_or_default();
        if let (Some(_), Some(cure)) = (stored, support.cure()) {
            return Err(refusal(format!("node: {node} cannot have replicated volumes: {cure}")));
        }
        Ok(())
    }

    /// In the masters' own name: a tenant has no right to volumes.
    async fn edit_volume(
        &self,
        namespace: &str,
        claim: &str,
        change: impl Fn(&mut Object) -> Result<(), ApiError>,
    ) -> Result<ClaimBackupState, ApiError> {
        let mut attempts = 1;
        loop {
            let mut volume = self.find_volume(namespace, claim)?;
            change(&mut volume)?;
            let target = Target::from_object(&volume)?;
            match self.master.api.update(&RequestContext::internal(COMPONENT), &target, volume).await {
                Err(error) if error.reason == Reason::Conflict && attempts < MAX_ATTEMPTS => attempts += 1,
                outcome => return Ok(describe(&outcome?)),
            }
            self.master.node.barrier().await.map_err(api_error)?;
        }
    }
}

fn list_current_nodes(stored: &ReplicatedVolume) -> Vec<&str> {
    let current = CopySide::BOTH.into_iter().filter(|side| stored.record.is_current(*side));
    current.map(|side| stored.member(side).node.as_str()).collect()
}

fn check_not_moving(volume: &Object) -> Result<(), ApiError> {
    match volume.annotation(MOVE_TO) {
        Some(node) => Err(refusal(format!("the claim is moving to node {node}: wait for that"))),
        None => Ok(()),
    }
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
