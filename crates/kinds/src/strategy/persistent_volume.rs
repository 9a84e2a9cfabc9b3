//! PersistentVolumes, and VolumeAttachments, which can contain the spec of one.

use serde_json::json;
use xebec_api::object::Object;

use super::defaults::{map_mut, set_default, spec};
use super::volume_source;

/// Sets the defaults of a PersistentVolume.
pub(super) fn default_fields(object: &mut Object) {
    if let Some(spec) = spec(object) {
        set_default(spec, "persistentVolumeReclaimPolicy", "Retain");
        set_default(spec, "volumeMode", "Filesystem");
        volume_source::default_fields(spec);
    }
    if object.text(&["status", "phase"]).is_empty() {
        object.set(&["status", "phase"], "Pending");
    }
}

/// Resets the status: a new volume has not been processed yet.
pub(super) fn prepare_create(object: &mut Object) {
    object.set(&["status"], json!({"phase": "Pending"}));
}

/// Sets the defaults of a VolumeAttachment.
pub(super) fn default_attachment(object: &mut Object) {
    let source = spec(object).and_then(|spec| map_mut(spec, "source"));
    if let Some(volume) = source.and_then(|source| map_mut(source, "inlineVolumeSpec")) {
        volume_source::default_fields(volume);
    }
}
