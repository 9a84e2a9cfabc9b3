//! What a user may ask about the restore of a claim. The claims that were backed up with it are restored with it.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_backup_rules::choice::BackupScope;
use xebec_backup_rules::listing::BackupEntry;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_model::{condition, pod};
use xebec_rpc::v1::{ChosenBackup, ClaimBackupState, ClaimName, RestoreVolumeRequest, VolumeBackup};
use xebec_state::State;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;
use xebec_volume_records::replicated::ReplicationSupport;
use xebec_volume_records::replication::{CopySide, ReplicatedVolume};
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::claim_requests::UserRequest;
use super::refusal;
use crate::backups::survey::{BoundClaim, find_claim_data, find_namespace_uid, find_node};
use crate::restores::{check_fit, new_order_id};

impl UserRequest<'_> {
    pub(super) async fn choose(self, request: &RestoreVolumeRequest) -> Result<ChosenBackup, ApiError> {
        self.authorize("list", CLAIMS.plural, &request.namespace, "").await?;
        self.find_backups(request, self.find_visible_uid(&request.namespace).as_deref()).await
    }

    /// It shows the data to the claims' pods, and ends them.
    pub(super) async fn restore(self, request: &RestoreVolumeRequest) -> Result<ClaimBackupState, ApiError> {
        let RestoreVolumeRequest { namespace, claim, node, .. } = request;
        self.authorize("update", CLAIMS.plural, namespace, claim).await?;
        for verb in ["create", "delete"] {
            self.authorize(verb, pod::KIND.plural, namespace, "").await?;
        }
        self.find_volume(namespace, claim)?;
        let uid = find_namespace_uid(&self.master.state(), namespace);
        let chosen = self.find_backups(request, Some(&uid)).await?;
        let companions = chosen.companions.into_iter().map(|backup| (backup.claim.clone(), backup));
        let mut members = Vec::new();
        for (claim, backup) in
            chosen.backup.map(|backup| (claim.clone(), backup)).into_iter().chain(companions)
        {
            members.push((self.check_member(request, &claim, &backup).await?, backup));
        }
        members.sort_by(|(one, _), (other, _)| one.name().cmp(other.name()));

        let id = new_order_id();
        let orders = members.iter().map(|(volume, backup)| plan_order(volume, &id, backup, node));
        let mut orders = orders.collect::<Result<Vec<_>, _>>()?;
        // A volume without data is closed from the start, so it need not wait for the others.
        if orders.len() > 1 && orders.iter().all(|order| !order.is_empty) {
            let group = Vec::from_iter(members.iter().map(|(volume, _)| volume.name().to_owned()));
            orders.iter_mut().for_each(|order| order.group.clone_from(&group));
        }
        // Should this end half way, the orders that lack a companion fail.
        for ((volume, backup), order) in members.iter().zip(orders) {
            let claim = claim_ref::NAME.get(volume);
            tracing::info!(user = self.context.user.name, namespace, claim, backup.id, "ordering a restore");
            let give = |volume: &mut Object| {
                RestoreOrder { group: order.group.clone(), ..plan_order(volume, &id, backup, node)? }
                    .set(volume);
                Ok(())
            };
            self.edit_volume(namespace, claim, give).await?;
        }
        self.describe_claim(namespace, claim)
    }

    pub(super) async fn cancel_restore(self, name: &ClaimName) -> Result<ClaimBackupState, ApiError> {
        let ClaimName { namespace, claim } = name;
        self.authorize("update", CLAIMS.plural, namespace, claim).await?;
        let volume = self.find_volume(namespace, claim)?;
        let order =
            RestoreOrder::find_active(&volume).ok_or_else(|| refusal("the claim is not being restored"))?;
        let mut claims = vec![claim.clone()];
        if !order.group.is_empty() {
            // The first volume decides for all, so it comes first.
            let mut members = BoundClaim::list(&self.master.state());
            members.retain(|bound| order.group.iter().any(|name| name == bound.volume.name()));
            members.sort_by(|one, other| one.volume.name().cmp(other.volume.name()));
            claims = members.iter().map(|bound| bound.claim.name().to_owned()).collect();
        }
        for claim in claims {
            self.edit_volume(namespace, &claim, |volume| cancel_order(volume, &order.id)).await?;
        }
        self.describe_claim(namespace, claim)
    }

    async fn find_backups(
        &self,
        request: &RestoreVolumeRequest,
        namespace_uid: Option<&str>,
    ) -> Result<ChosenBackup, ApiError> {
        let RestoreVolumeRequest { namespace, claim, backup, is_alone, .. } = request;
        let name = if backup.is_empty() { claim } else { backup };
        let backups = self.list_all().await?;
        let state = self.master.state();
        let named_claim = find_claim_data(&state, namespace, name);
        let chosen = backups.listing.choose_named(
            BackupScope { namespace, namespace_uid },
            name,
            named_claim.as_ref(),
        );
        let chosen = chosen.map_err(refusal)?;

        let takes_companions = chosen.backup.name.claim == *claim && !is_alone;
        let node = if takes_companions { find_owner_node(&state, chosen.backup) } else { None };
        let companions = backups.listing.list_companions(chosen.backup);
        let companions = companions.filter(|other| node.is_some() && find_owner_node(&state, other) == node);
        Ok(ChosenBackup {
            backup: Some(backups.describe(chosen.backup)),
            passed_over: chosen.passed_over.map(|entry| backups.describe(entry)),
            companions: companions.map(|entry| backups.describe(entry)).collect(),
        })
    }

    /// Returns the claim's volume.
    async fn check_member(
        &self,
        request: &RestoreVolumeRequest,
        claim: &str,
        backup: &VolumeBackup,
    ) -> Result<Object, ApiError> {
        self.authorize("update", CLAIMS.plural, &request.namespace, claim).await?;
        let volume = self.find_volume(&request.namespace, claim)?;
        if !request.node.is_empty() {
            self.authorize("update", VOLUMES.plural, "", volume.name()).await?;
            check_new_node(&self.master.state(), &volume, &request.node)?;
        }
        if backup.is_damaged {
            return Err(refusal(format!(
                "the backup of claim {claim} of the same instant is damaged: name another backup with --from, or leave \
                 that claim as it is with --alone"
            )));
        }
        check_fit(backup, &volume).map_err(refusal)?;
        Ok(volume)
    }
}

/// The node of the claim that has a backup's data now. Claims on different nodes no longer share a pod.
fn find_owner_node(state: &State, backup: &BackupEntry) -> Option<String> {
    let bound = BoundClaim::find(state, &backup.name.namespace, &backup.name.claim)?;
    if bound.describe_data(state).owns(backup) { folder_node(&bound.volume).map(str::to_owned) } else { None }
}

/// It takes the place of an earlier order.
fn plan_order(
    volume: &Object,
    id: &str,
    backup: &VolumeBackup,
    node: &str,
) -> Result<RestoreOrder, ApiError> {
    let earlier = match VolumeOperation::from_volume(volume) {
        Some(moving @ VolumeOperation::Move { .. }) => return Err(refusal(moving.describe_obstacle())),
        Some(VolumeOperation::Restore(earlier)) => Some(earlier),
        Some(VolumeOperation::Unreadable) | None => None,
    };
    if node.is_empty() && earlier.as_ref().is_some_and(|it| it.phase == RestorePhase::Replacing) {
        return Err(refusal("the claim's data is being replaced: wait for that, or for its node"));
    }
    let mut order = RestoreOrder::new(id.to_owned(), BackupChoice::Named(backup.id.clone()));
    order.node = (!node.is_empty()).then(|| node.to_owned());
    order.is_empty = order.node.is_some() || earlier.is_some_and(|it| it.is_empty);
    let lacks_primary =
        ReplicatedVolume::from_volume(volume).is_some_and(|it| !it.record.is_current(it.record.primary()));
    if lacks_primary && !order.is_empty {
        return Err(refusal(
            "the claim's primary copy is not current: see `xctl why`, or give up both copies by naming a node with --node",
        ));
    }
    Ok(order)
}

fn cancel_order(volume: &mut Object, id: &str) -> Result<(), ApiError> {
    match RestoreOrder::from_volume(volume).filter(|order| order.id == id) {
        None => Err(refusal("the restore has just ended, or another one has been ordered")),
        Some(order) if order.phase == RestorePhase::Replacing => {
            Err(refusal("the claim's data is being replaced already: the earlier data is kept on its node"))
        }
        Some(order) if order.is_empty => {
            Err(refusal("the claim has no data to go back to: restore another backup, or delete the claim"))
        }
        // Whoever waits for the restore must not take its end for a success.
        Some(order) => {
            let error = "the restore was canceled".to_owned();
            RestoreOrder { phase: RestorePhase::Failed, error, ..order }.set(volume);
            Ok(())
        }
    }
}

fn check_new_node(state: &State, volume: &Object, node: &str) -> Result<(), ApiError> {
    let is_ready = |name: &str| find_node(state, name).is_some_and(|node| condition::is_true(&node, "Ready"));
    let stored = ReplicatedVolume::from_volume(volume);
    let with_data = stored.as_ref().map_or_else(|| Vec::from_iter(folder_node(volume)), list_current_nodes);
    if let Some(current) = with_data.into_iter().find(|name| is_ready(name)) {
        return Err(refusal(format!(
            "node: the claim's node {current} is ready: restore it there, and then move it"
        )));
    }
    if !is_ready(node) {
        return Err(refusal(format!("node: {node:?} does not exist, or is not ready")));
    }
    let support = find_node(state, node).as_ref().map(ReplicationSupport::from_node).unwrap_or_default();
    if let (Some(_), Some(cure)) = (stored, support.cure()) {
        return Err(refusal(format!("node: {node} cannot have replicated volumes: {cure}")));
    }
    Ok(())
}

fn list_current_nodes(stored: &ReplicatedVolume) -> Vec<&str> {
    let current = CopySide::BOTH.into_iter().filter(|side| stored.record.is_current(*side));
    current.map(|side| stored.member(side).node.as_str()).collect()
}
