//! Defaults of volume sources, which pods, PersistentVolumes and VolumeAttachments share.

use serde_json::{Map, Value, json};

use super::defaults::{map_mut, set_default};

/// The volume sources and the defaults of their fields.
const DEFAULTS: [(&str, &[(&str, &str)]); 4] = [
    ("azureDisk", &[("cachingMode", "ReadWrite"), ("fsType", "ext4"), ("kind", "Shared")]),
    ("iscsi", &[("iscsiInterface", "default")]),
    ("rbd", &[("pool", "rbd"), ("user", "admin"), ("keyring", "/etc/ceph/keyring")]),
    ("scaleIO", &[("storageMode", "ThinProvisioned"), ("fsType", "xfs")]),
];

/// Sets the defaults of the volume source in a map.
pub(super) fn default_fields(volume: &mut Map<String, Value>) {
    for (source, fields) in DEFAULTS {
        let Some(source) = map_mut(volume, source) else { continue };
        for (field, value) in fields {
            set_default(source, field, *value);
        }
    }
    if let Some(disk) = map_mut(volume, "azureDisk") {
        set_default(disk, "readOnly", json!(false));
    }
    if let Some(path) = map_mut(volume, "hostPath") {
        set_default(path, "type", "");
    }
}

#[cfg(test)]
mod tests {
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
                let mut defaulted = Map::new();
                defaulted.insert(source.name.to_owned(), json!({}));
                default_fields(&mut defaulted);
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
