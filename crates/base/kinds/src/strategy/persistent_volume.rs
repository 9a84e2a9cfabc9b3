//! PersistentVolumes. `xebec_validation::preparation` adds the steps for the record of a replicated one.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::persistent_volume::{self, spec, status};
use xebec_model::storage::{VOLUME_PROTECTION, class_name};
use xebec_model::{ReclaimPolicy, VolumeMode, VolumePhase, object};

use super::cell_format::or_none;
use super::defaults::keep_if_omitted;
use super::persistent_volume_claim::short_mode;
use super::volume_source;
use crate::resource::{Column, Strategy};

/// The strategy of PersistentVolumes.
pub(crate) struct PersistentVolume;

impl Strategy for PersistentVolume {
    fn prepare_create(&self, object: &mut Object) {
        persistent_volume::STATUS.set(object, json!({"phase": VolumePhase::Pending}));
        if let Some(created) = object::metadata::CREATION_TIMESTAMP.find(object) {
            status::LAST_PHASE_TRANSITION_TIME.set(object, created);
        }
        add_finalizer(object, VOLUME_PROTECTION);
    }

    fn prepare_status(&self, new: &mut Object, old: &Object, now: Timestamp) {
        let time = status::LAST_PHASE_TRANSITION_TIME;
        keep_if_omitted(new, old, time);
        if status::PHASE.json(new) != status::PHASE.json(old) && time.json(new) == time.json(old) {
            time.set(new, now);
        }
    }

    fn default_fields(&self, object: &mut Object) {
        spec::PERSISTENT_VOLUME_RECLAIM_POLICY.set_default(object, ReclaimPolicy::Retain);
        spec::VOLUME_MODE.set_default(object, VolumeMode::Filesystem);
        volume_source::default_persistent(object, persistent_volume::SPEC);
        status::PHASE.set_default(object, VolumePhase::Pending);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let claim = [spec::claim_ref::NAMESPACE.get(object), spec::claim_ref::NAME.get(object)];
        let modes =
            spec::ACCESS_MODES.find(object).map(|modes| modes.texts().map(short_mode).collect::<Vec<_>>());
        let phase = if object.is_terminating() { "Terminating" } else { status::PHASE.text(object) };
        let attributes_class = spec::VOLUME_ATTRIBUTES_CLASS_NAME.non_empty(object);
        vec![
            Column::new("CAPACITY", or_none(spec::CAPACITY.get(object).text("storage"))),
            Column::new("ACCESS MODES", modes.map_or_else(|| "<none>".to_owned(), |modes| modes.join(","))),
            Column::new("RECLAIM POLICY", or_none(spec::PERSISTENT_VOLUME_RECLAIM_POLICY.text(object))),
            Column::new("STATUS", or_none(phase)),
            Column::new("CLAIM", if claim[1].is_empty() { String::new() } else { claim.join("/") }),
            Column::new("STORAGECLASS", class_name(object).unwrap_or_default()),
            Column::new("VOLUMEATTRIBUTESCLASS", attributes_class.unwrap_or("<unset>")),
            Column::new("REASON", status::REASON.get(object)),
            Column::wide("VOLUMEMODE", spec::VOLUME_MODE.text(object)),
        ]
    }
}

/// Gives a new object the finalizer that keeps it while it is in use.
pub(super) fn add_finalizer(object: &mut Object, finalizer: &str) {
    if !object::metadata::FINALIZERS.get(object).contains(finalizer) {
        object::metadata::FINALIZERS.push(object, finalizer);
    }
}
