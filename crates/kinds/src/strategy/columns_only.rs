//! Kinds that have printer columns and defaults, but no validation. Each column reads a path.

use serde_json::{Value, json};
use xebec_api::object::Object;

use super::defaults::{set_default, set_default_if_empty, spec};
use super::persistent_volume;
use crate::resource::{Column, Strategy};

macro_rules! columns_only {
    (
        $(#[$doc:meta])* $name:ident { $($column:literal : $path:expr),* $(,)? }
        $(, $method:ident: $function:path)*
    ) => {
        $(#[$doc])*
        pub(crate) struct $name;

        impl Strategy for $name {
            $(fn $method(&self, object: &mut Object) {
                $function(object);
            })*

            fn columns(&self) -> &'static [Column] {
                const { &[$(Column::new($column)),*] }
            }

            fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
                vec![$(cell(object, &$path)),*]
            }
        }
    };
}

columns_only!(
    /// The strategy of PersistentVolumes.
    PersistentVolume {
        "CAPACITY": ["spec", "capacity", "storage"],
        "ACCESS MODES": ["spec", "accessModes"],
        "RECLAIM POLICY": ["spec", "persistentVolumeReclaimPolicy"],
        "STATUS": ["status", "phase"],
        "CLAIM": ["spec", "claimRef", "name"],
        "STORAGECLASS": ["spec", "storageClassName"],
        "VOLUMEATTRIBUTESCLASS": ["spec", "volumeAttributesClassName"],
        "REASON": ["status", "reason"],
    },
    prepare_create: persistent_volume::prepare_create,
    default_fields: persistent_volume::default_fields
);

columns_only!(
    /// The strategy of Leases.
    Lease { "HOLDER": ["spec", "holderIdentity"] }
);

columns_only!(
    /// The strategy of RuntimeClasses.
    RuntimeClass { "HANDLER": ["handler"] }
);

columns_only!(
    /// The strategy of ControllerRevisions.
    ControllerRevision { "CONTROLLER": ["metadata", "ownerReferences", "name"], "REVISION": ["revision"] }
);

columns_only!(
    /// The strategy of VolumeAttachments.
    VolumeAttachment {
        "ATTACHER": ["spec", "attacher"],
        "PV": ["spec", "source", "persistentVolumeName"],
        "NODE": ["spec", "nodeName"],
        "ATTACHED": ["status", "attached"],
    },
    default_fields: persistent_volume::default_attachment
);

columns_only!(
    /// The strategy of CSIDrivers.
    CsiDriver {
        "ATTACHREQUIRED": ["spec", "attachRequired"],
        "PODINFOONMOUNT": ["spec", "podInfoOnMount"],
        "STORAGECAPACITY": ["spec", "storageCapacity"],
    },
    default_fields: default_driver
);

fn default_driver(object: &mut Object) {
    let Some(spec) = spec(object) else { return };
    set_default(spec, "attachRequired", true);
    set_default(spec, "fsGroupPolicy", "ReadWriteOnceWithFSType");
    set_default_if_empty(spec, "volumeLifecycleModes", json!(["Persistent"]));
    for field in ["podInfoOnMount", "storageCapacity", "requiresRepublish", "seLinuxMount"] {
        set_default(spec, field, false);
    }
}

/// Prints a string, a number or a list of strings; `<none>` if there is no value. In a list of maps,
/// the path continues in the first item.
pub(super) fn cell(object: &Object, path: &[&str]) -> String {
    let mut value = object.as_map().get(path[0]);
    for key in &path[1..] {
        value = match value {
            Some(Value::Array(items)) => items.first().and_then(|item| item.get(key)),
            other => other.and_then(|value| value.get(key)),
        };
    }
    match value {
        None | Some(Value::Null) => "<none>".to_owned(),
        Some(Value::String(text)) if text.is_empty() => "<none>".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(Value::Array(items)) => {
            items.iter().filter_map(Value::as_str).map(abbreviated).collect::<Vec<_>>().join(",")
        }
        Some(other) => other.to_string(),
    }
}

/// The short form of an access mode.
fn abbreviated(text: &str) -> &str {
    match text {
        "ReadWriteOnce" => "RWO",
        "ReadOnlyMany" => "ROX",
        "ReadWriteMany" => "RWX",
        "ReadWriteOncePod" => "RWOP",
        other => other,
    }
}
