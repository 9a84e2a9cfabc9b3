//! What a restored cluster must not take on trust from its objects, changed before anybody reads them.

use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_backup_rules::target_writer::TargetRole;
use xebec_model::VolumePhase;
use xebec_model::object::metadata::{CREATION_TIMESTAMP, RESOURCE_VERSION};
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_state::{Key, Operation, State};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replication::ReplicatedVolume;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::settings::BackupSettings;
use super::upkeep_record::UpkeepRecord;
use crate::restores::new_order_id;
use xebec_apiserver::store::put_json;

/// Bounds the record. No retention reaches back through so many restores.
const MAX_ANCESTORS: usize = 64;

/// The changes to the objects that the cluster with the ID `saved_by` has saved.
#[must_use]
pub fn plan_restored_state(state: &State, saved_by: Option<String>) -> Vec<Operation> {
    let order_id = &new_order_id();
    let mut operations = Vec::new();
    for stored in state.list(VOLUMES.plural, None).filter_map(|(.., entry)| decode_entry(entry)) {
        let mut volume = stored.clone();
        // Either copy may have gone on alone since the backup.
        ReplicatedVolume::distrust(&mut volume);
        if folder_node(&volume).is_some() && status::PHASE.is(&volume, VolumePhase::Bound) {
            order_check(&mut volume, order_id);
        }
        if volume != stored {
            RESOURCE_VERSION.remove(&mut volume);
            operations.push(put_json(Key::new(VOLUMES.plural, "", volume.name()), &volume));
        }
    }
    if let Some(mut settings) = BackupSettings::load(state) {
        settings.ancestors.extend(saved_by);
        settings.ancestors.drain(..settings.ancestors.len().saturating_sub(MAX_ANCESTORS));
        if settings.role != TargetRole::Reader {
            settings.role = TargetRole::Heir;
        }
        let mut record = UpkeepRecord::load(state);
        record.drop_requests();
        operations
            .extend([put_json(BackupSettings::key(), &settings), put_json(UpkeepRecord::key(), &record)]);
    }
    operations
}

/// The data may have moved, or be lost. A restore that was under way may have ended long ago.
fn order_check(volume: &mut Object, order_id: &str) {
    let status = BackupStatus::from_volume(volume);
    let since = status.last.as_ref().map(|last| last.time).or(CREATION_TIMESTAMP.find(volume));
    let order = match RestoreOrder::find_active(volume) {
        Some(earlier) => {
            RestoreOrder { is_empty: earlier.is_empty, ..RestoreOrder::new(earlier.id, earlier.backup) }
        }
        None => RestoreOrder::new(order_id.to_owned(), BackupChoice::Since(since.unwrap_or_default())),
    };
    RestoreOrder { phase: RestorePhase::Checking, ..order }.set(volume);
    if status.is_requested() {
        BackupStatus { served_requests: status.requests, ..status }.set(volume);
    }
}
