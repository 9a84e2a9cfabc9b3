//! Prepares a write by the [`Strategy`](xebec_kinds::resource::Strategy) of its kind, and protects the record of a
//! replicated volume. Whoever stores objects calls these functions instead of those of the strategy.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::persistent_volume;
use xebec_volume_records::replication::ReplicatedVolume;

/// Removes what a client may not set on create. Called before defaulting.
pub fn prepare_create(row: &Resource, object: &mut Object) {
    row.strategy.prepare_create(object);
    if is_volume(row) {
        ReplicatedVolume::distrust(object);
    }
}

/// Restores what an update may omit but not remove. Called before defaulting.
pub fn prepare_update(row: &Resource, new: &mut Object, old: &Object) {
    row.strategy.prepare_update(new, old);
    if is_volume(row) {
        ReplicatedVolume::prepare_update(new, old);
    }
}

/// Completes a write to the subresource `status`. Called before defaulting.
pub fn prepare_status(row: &Resource, new: &mut Object, old: &Object, now: Timestamp) {
    if is_volume(row) {
        // Such a write may change annotations and labels too.
        ReplicatedVolume::prepare_update(new, old);
    }
    row.strategy.prepare_status(new, old, now);
}

fn is_volume(row: &Resource) -> bool {
    row.built_in_kind() == Some(persistent_volume::KIND.name)
}
