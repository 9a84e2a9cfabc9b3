//! What a claim's StorageClass decides at admission. A new claim without a class gets the default one, and a
//! claim grows only if its class allows that.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::storage::{class_name, requested_bytes};
use xebec_model::{persistent_volume_claim, storage_class};
use xebec_volume_records::local_path::default_class;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

const CLASSES: &str = "storage.k8s.io/storageclasses";

fn is_claim(admission: &AdmissionContext<'_>) -> bool {
    admission.target.row.built_in_kind() == Some("PersistentVolumeClaim")
}

pub(crate) fn set_default(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    if !is_claim(admission) || old.is_some() || class_name(new).is_some() {
        return Ok(());
    }
    if let Some(class) = default_class(lookup::try_list(admission.state, CLASSES, None)?) {
        persistent_volume_claim::spec::STORAGE_CLASS_NAME.set(new, class.name());
    }
    Ok(())
}

pub(crate) fn check_expansion(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    if !is_claim(admission) || old.is_none_or(|old| requested_bytes(new) <= requested_bytes(old)) {
        return Ok(());
    }
    let class = lookup::try_find(admission.state, CLASSES, "", class_name(new).unwrap_or_default())?;
    if class.is_some_and(|class| storage_class::ALLOW_VOLUME_EXPANSION.get(&class)) {
        return Ok(());
    }
    let detail = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc \
                  must support resize: set its allowVolumeExpansion";
    Err(forbidden(&admission.target.row, new.name(), detail))
}
