//! PersistentVolumeClaims.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::field::is_empty;
use xebec_model::persistent_volume_claim::{self, spec, status};
use xebec_model::storage::CLAIM_PROTECTION;
use xebec_model::{AccessMode, ClaimPhase, VolumeMode};

use super::persistent_volume::add_finalizer;
use crate::resource::{Column, Strategy};

/// The access modes and their short forms, in display order.
const MODES: [(AccessMode, &str); 4] = [
    (AccessMode::ReadWriteOnce, "RWO"),
    (AccessMode::ReadOnlyMany, "ROX"),
    (AccessMode::ReadWriteMany, "RWX"),
    (AccessMode::ReadWriteOncePod, "RWOP"),
];

/// The strategy of PersistentVolumeClaims.
pub(crate) struct PersistentVolumeClaim;

impl Strategy for PersistentVolumeClaim {
    fn prepare_create(&self, object: &mut Object) {
        persistent_volume_claim::STATUS.set(object, json!({"phase": ClaimPhase::Pending}));
        add_finalizer(object, CLAIM_PROTECTION);
        drop_empty_source(object);
        mirror_data_source(object);
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        drop_empty_source(new);
        if spec::DATA_SOURCE.is_set(old) && spec::DATA_SOURCE_REF.is_set(old) {
            mirror_data_source(new);
        }
    }

    fn default_fields(&self, object: &mut Object) {
        spec::VOLUME_MODE.set_default(object, VolumeMode::Filesystem);
        status::PHASE.set_default(object, ClaimPhase::Pending);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let volume = spec::VOLUME_NAME.get(object);
        let if_bound = |text: String| if volume.is_empty() { String::new() } else { text };
        let or_unset = |text: &str| if text.is_empty() { "<unset>" } else { text }.to_owned();
        let phase = status::PHASE.text(object);
        vec![
            Column::new("STATUS", if object.is_terminating() { "Terminating" } else { phase }),
            Column::new("VOLUME", volume),
            Column::new("CAPACITY", if_bound(status::CAPACITY.get(object).text("storage").to_owned())),
            Column::new("ACCESS MODES", if_bound(modes(object))),
            Column::new("STORAGECLASS", spec::STORAGE_CLASS_NAME.get(object)),
            Column::new("VOLUMEATTRIBUTESCLASS", or_unset(spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(object))),
            Column::wide("VOLUMEMODE", or_unset(spec::VOLUME_MODE.text(object))),
        ]
    }
}

fn modes(claim: &Object) -> String {
    let granted = status::ACCESS_MODES.get(claim);
    let abbreviations = MODES.iter().filter(|(mode, _)| granted.contains(*mode)).map(|(_, short)| *short);
    abbreviations.collect::<Vec<_>>().join(",")
}

/// The short form of an access mode. An unknown mode stays as it is.
pub(super) fn short_mode(mode: &str) -> &str {
    MODES.iter().find(|(known, _)| known.as_str() == mode).map_or(mode, |(_, short)| short)
}

/// Charts write `dataSource: {}` for none. Kubernetes also drops a misspelled source, but then the volume would be empty.
fn drop_empty_source(claim: &mut Object) {
    if spec::DATA_SOURCE.json(claim).is_some_and(is_empty) {
        spec::DATA_SOURCE.remove(claim);
    }
}

/// Drivers read either `dataSource` or `dataSourceRef`, so a claim with one gets the other too.
fn mirror_data_source(claim: &mut Object) {
    let local_reference =
        if spec::data_source_ref::NAMESPACE.is_set(claim) { None } else { spec::DATA_SOURCE_REF.json(claim) };
    if let Some(source) = spec::DATA_SOURCE.json(claim).or(local_reference).cloned() {
        spec::DATA_SOURCE.set_default(claim, source.clone());
        spec::DATA_SOURCE_REF.set_default(claim, source);
    }
}
