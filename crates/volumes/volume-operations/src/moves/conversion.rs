//! The move of a claim's data into a new, replicated volume.
//!
//! The new volume has a name of its own, so no folder ever changes its kind, and the old one is set aside as after any
//! move. The API lets nobody bind a claim anew. So one transaction exchanges the volumes and changes the claim.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::EventType;
use xebec_model::object::metadata::{ANNOTATIONS, MANAGED_FIELDS, NAME, RESOURCE_VERSION, UID};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::storage::{BETA_CLASS, capacity_bytes};
use xebec_model::{node, persistent_volume as pv, persistent_volume_claim as pvc, storage_class};
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_disk::{FORMATTED, awaits_format};
use xebec_volume_records::local_path::EARLIER_CLAIM;
use xebec_volume_records::replicated::REPLICATED_PROVISIONER;
use xebec_volume_records::replication::{CopyMember, ReplicatedVolume};
use xebec_volume_records::volume_move::{MOVES, end_move};
use xebec_volume_records::volume_restore::RESTORE;
use xebec_volume_rules::disk_room::image_bytes;
use xebec_volume_rules::unmet_demand::find_unmet_demand;

use super::move_plan::{find_class, with_placement};
use super::{MoveError, VolumeMove};
use crate::backups::survey::{BoundClaim, find_node};
use xebec_apiserver::store::put_json;

/// A claim and its volume, as they are to be.
struct ConvertedClaim {
    claim: Object,
    volume: Object,
}

impl VolumeMove {
    /// Returns the volume that the target fills. Its copies are placed now, while its pods exist and its room is free.
    pub(super) fn prepare_conversion(&self, volume: &Object, class: &str) -> Result<Object, MoveError> {
        let state = self.writer.api().state();
        place_copies(&state, ConvertedClaim::plan(&state, volume, class)?.volume, &self.request.target)
    }

    /// Fails unless the stored volume is still `closed`.
    pub(super) async fn commit_conversion(
        &self,
        closed: &Object,
        planned: &Object,
        class: &str,
    ) -> Result<(), MoveError> {
        let api = self.writer.api();
        let mut converted = ConvertedClaim::plan(&api.state(), closed, class)?;
        ReplicatedVolume::from_volume(planned).expect("its copies are placed").set(&mut converted.volume);
        let transaction =
            Transaction { fence: Some(self.writer.term.number), ..converted.to_transaction(closed) };
        match api
            .store()
            .propose(transaction)
            .await
            .map_err(|error| MoveError::Interrupted(error.to_string()))?
        {
            TransactionReply::Applied { .. } => {}
            _ => return Err(MoveError::Interrupted("the claim or its volume has just changed".to_owned())),
        }
        let ConvertedClaim { claim, volume } = converted;
        tracing::info!(old = closed.name(), new = volume.name(), "made a claim replicated");
        let message =
            format!("The claim has the class {class}, and its data is in the volume {}", volume.name());
        self.writer.record(&claim, EventType::Normal, "VolumeConverted", message).await;
        Ok(())
    }
}

impl ConvertedClaim {
    fn plan(state: &State, old: &Object, class_name: &str) -> Result<Self, MoveError> {
        let class = find_class(state, class_name)
            .filter(|it| storage_class::PROVISIONER.get(it) == REPLICATED_PROVISIONER);
        let class = class.ok_or_else(|| {
            MoveError::Refused(format!(
                "no class {class_name:?} has the provisioner {REPLICATED_PROVISIONER}"
            ))
        })?;
        let bound = BoundClaim::find(state, claim_ref::NAMESPACE.get(old), claim_ref::NAME.get(old));
        let bound = bound
            .filter(|it| it.volume.uid() == old.uid() && !it.claim.is_terminating() && !old.is_terminating());
        let mut claim =
            bound.ok_or_else(|| MoveError::Refused("it or its claim is being deleted".to_owned()))?.claim;
        if let Some(demand) = find_unmet_demand(&claim, &class) {
            return Err(MoveError::Refused(demand.cause));
        }
        let volume = describe_successor(old, &claim, &class);
        pvc::spec::VOLUME_NAME.set(&mut claim, volume.name());
        pvc::spec::STORAGE_CLASS_NAME.set(&mut claim, class.name());
        ANNOTATIONS.remove_key(&mut claim, BETA_CLASS);
        Ok(Self { claim, volume })
    }

    fn to_transaction(&self, closed: &Object) -> Transaction {
        let old_key = Key::new(pv::KIND.plural, "", closed.name());
        let new_key = Key::new(pv::KIND.plural, "", self.volume.name());
        let claim_key = Key::new(pvc::KIND.plural, self.claim.namespace(), self.claim.name());
        let revision =
            |object: &Object| object.resource_version().parse().expect("it was read from the store");
        let put = |key: &Key, object: &Object| {
            let mut stored = object.clone();
            RESOURCE_VERSION.remove(&mut stored);
            put_json(key.clone(), &stored)
        };
        Transaction {
            operations: vec![
                put(&new_key, &self.volume),
                put(&claim_key, &self.claim),
                Operation::Delete(old_key.clone()),
            ],
            preconditions: vec![
                Precondition::AtRevision(old_key, revision(closed)),
                Precondition::AtRevision(claim_key, revision(&self.claim)),
                Precondition::Absent(new_key),
            ],
            ..Transaction::default()
        }
    }
}

fn place_copies(state: &State, mut volume: Object, target: &str) -> Result<Object, MoveError> {
    let primary =
        find_node(state, target).ok_or_else(|| MoveError::Refused(format!("node {target} is deleted")))?;
    let peer = with_placement(state, &volume, |placement| {
        if let Some(obstacle) = placement.find_obstacle(&primary) {
            return Err(MoveError::Refused(format!("node {target} cannot have a copy: {obstacle}")));
        }
        let nodes = state.list(node::KIND.plural, None).filter_map(|(.., entry)| decode_entry(entry));
        Ok(placement.choose_peer(&primary, nodes)?)
    })?;
    ReplicatedVolume::new(CopyMember::from_node(&primary), peer).set(&mut volume);
    Ok(volume)
}

/// It keeps the old volume's reclaim policy, its labels, and the status of its backups.
fn describe_successor(old: &Object, claim: &Object, class: &Object) -> Object {
    let mut volume = old.clone();
    NAME.set(&mut volume, format!("replicated-{}", claim.uid()));
    UID.set(&mut volume, uuid::Uuid::new_v4().to_string());
    MANAGED_FIELDS.remove(&mut volume);
    end_move(&mut volume);
    Lineage::from_volume(old).successor().set(&mut volume);
    for key in [MOVES, RESTORE, EARLIER_CLAIM, BETA_CLASS] {
        ANNOTATIONS.remove_key(&mut volume, key);
    }
    // A missing image is a loss, unless no pod has had the old disk.
    ANNOTATIONS.insert(&mut volume, FORMATTED, (!awaits_format(old)).to_string());
    let size = Quantity::from_bytes(image_bytes(capacity_bytes(old)).try_into().unwrap_or(i64::MAX));
    pv::spec::CAPACITY.insert(&mut volume, "storage", xebec_json::Value::from(size.to_string()));
    pv::spec::STORAGE_CLASS_NAME.set(&mut volume, class.name());
    pv::spec::local::FS_TYPE.set(&mut volume, "ext4");
    storage_class::MOUNT_OPTIONS.copy_to(class, pv::spec::MOUNT_OPTIONS, &mut volume);
    volume
}
