//! The defaults of volume sources, which pods, PersistentVolumes and VolumeAttachments share.

use xebec_apimachinery::object::Object;
use xebec_model::field::Field;
use xebec_model::{PersistentVolumeSpec, Volume, volume};

/// Sets the defaults of the source of a pod's volume.
pub(super) fn default_fields(volume: &mut Volume) {
    if volume::AZURE_DISK.is_set(volume) {
        volume::azure_disk::CACHING_MODE.set_default(volume, "ReadWrite");
        volume::azure_disk::FS_TYPE.set_default(volume, "ext4");
        volume::azure_disk::KIND.set_default(volume, "Shared");
        volume::azure_disk::READ_ONLY.set_default(volume, false);
    }
    if volume::HOST_PATH.is_set(volume) {
        volume::host_path::TYPE.set_default(volume, "");
    }
    if volume::ISCSI.is_set(volume) {
        volume::iscsi::ISCSI_INTERFACE.set_default(volume, "default");
    }
    if volume::RBD.is_set(volume) {
        volume::rbd::POOL.set_default(volume, "rbd");
        volume::rbd::USER.set_default(volume, "admin");
        volume::rbd::KEYRING.set_default(volume, "/etc/ceph/keyring");
    }
    if volume::SCALE_IO.is_set(volume) {
        volume::scale_io::STORAGE_MODE.set_default(volume, "ThinProvisioned");
        volume::scale_io::FS_TYPE.set_default(volume, "xfs");
    }
}

/// Sets the defaults of the source in the `spec` of a PersistentVolume. They are those of a pod's volume.
pub(super) fn default_persistent(object: &mut Object, spec: Field<Object, PersistentVolumeSpec>) {
    if let Some(spec) = spec.json_mut(object) {
        default_fields(Volume::from_json_mut(spec));
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_schema::schema_table;

    use super::*;

    /// Every default of the OpenAPI description is set.
    #[test]
    fn every_default_of_the_api_description_is_set() {
        let mut seen = 0;
        for type_name in ["Volume", "PersistentVolumeSpec"] {
            let volume = schema_table::get(&format!("api.core.v1.{type_name}")).expect("a schema");
            for source in &volume.fields {
                let Some(schema) = source.shape.reference().and_then(schema_table::get) else { continue };
                let mut defaulted = json!({source.name: {}});
                default_fields(Volume::from_json_mut(&mut defaulted));
                for field in &schema.fields {
                    let Some(expected) = field.default else { continue };
                    let expected: Value = serde_json::from_str(expected).expect("JSON");
                    assert_eq!(
                        defaulted[source.name][field.name], expected,
                        "{}.{}",
                        source.name, field.name
                    );
                    seen += 1;
                }
            }
        }
        assert_eq!(seen, 18, "defaults of pod volumes and PersistentVolumes");
    }
}
