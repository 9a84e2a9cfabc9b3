//! Whether a volume can serve a claim.

use xebec_apimachinery::object::Object;
use xebec_model::storage::{capacity_bytes, requested_bytes};
use xebec_model::{persistent_volume, persistent_volume_claim};

/// Why a volume cannot serve a claim, such as `is too small`. Class and selector do not count: they only choose
/// among free volumes.
#[must_use]
pub fn find_mismatch(volume: &Object, claim: &Object) -> Option<&'static str> {
    use persistent_volume::spec as offered;
    use persistent_volume_claim::spec as asked;
    let is_offered = |mode| offered::ACCESS_MODES.get(volume).texts().any(|offered| offered == mode);
    let mismatches = [
        (volume.is_terminating(), "is being deleted"),
        (capacity_bytes(volume) < requested_bytes(claim), "is too small"),
        (!asked::ACCESS_MODES.get(claim).texts().all(is_offered), "lacks an access mode"),
        (offered::VOLUME_MODE.text(volume) != asked::VOLUME_MODE.text(claim), "has another volumeMode"),
        (
            offered::VOLUME_ATTRIBUTES_CLASS_NAME.get(volume)
                != asked::VOLUME_ATTRIBUTES_CLASS_NAME.get(claim),
            "has another volumeAttributesClassName",
        ),
    ];
    mismatches.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
}
