//! What the built-in provisioners cannot give. Their volumes are folders or disk images, for pods on one node.

use xebec_apimachinery::object::Object;
use xebec_model::field::{self, Field, Json};
use xebec_model::persistent_volume_claim::spec;
use xebec_model::{VolumeBindingMode, VolumeMode, storage_class};
use xebec_volume_records::local_disk::makes_local_disks;
use xebec_volume_records::replicated::{REBUILD_AFTER, REPLICATED_PROVISIONER};
use xebec_volume_records::volume_restore::source_backup;

/// Something that a claim or its class asks for in vain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetDemand {
    /// A clause that names the field.
    pub cause: String,
    /// A clause that says what to do.
    pub fix: String,
}

/// The first demand of a claim or its class that a built-in provisioner cannot meet.
#[must_use]
pub fn find_unmet_demand(claim: &Object, class: &Object) -> Option<UnmetDemand> {
    let provisioner = storage_class::PROVISIONER.get(class);
    let is_disk = makes_local_disks(provisioner);
    let is_replicated = provisioner == REPLICATED_PROVISIONER;
    let noun = match (is_disk, is_replicated) {
        (false, _) => "folder on one node",
        (true, false) => "disk on one node",
        (true, true) => "file system that one node mounts",
    };
    let unmet = |what: &str, object: &str, change: &str| {
        Some(UnmetDemand {
            cause: format!("a volume of the class {} is a {noun} and cannot have {what}", class.name()),
            fix: format!("create the {object} again {change}, or use the class of a CSI driver"),
        })
    };
    // The node affinity of the other volumes keeps all their pods together.
    if is_replicated
        && let Some(mode) = spec::ACCESS_MODES.get(claim).texts().find(|mode| mode.ends_with("Many"))
    {
        return unmet(&format!("the access mode {mode}"), "claim", "with ReadWriteOnce");
    }
    if (!is_disk || is_replicated) && spec::VOLUME_MODE.is(claim, VolumeMode::Block) {
        return unmet("the volumeMode Block", "claim", "with Filesystem or the class local-disk");
    }
    if storage_class::VOLUME_BINDING_MODE.is(class, VolumeBindingMode::Immediate) {
        return unmet("the volumeBindingMode Immediate", "class", "with WaitForFirstConsumer");
    }
    let mut of_claim = vec![spec::SELECTOR.untyped()];
    if source_backup(claim).is_none() {
        of_claim.extend([spec::DATA_SOURCE.untyped(), spec::DATA_SOURCE_REF.untyped()]);
    }
    of_claim.push(spec::VOLUME_ATTRIBUTES_CLASS_NAME.untyped());
    let mut of_class = Vec::new();
    if !is_replicated {
        of_class.push(storage_class::PARAMETERS.untyped());
    } else if let Some(key) = find_unknown_parameter(class) {
        let change = format!("with only the parameter {REBUILD_AFTER}, a whole number");
        return unmet(&format!("this parameters.{key}"), "class", &change);
    }
    if !is_disk {
        of_class.push(storage_class::MOUNT_OPTIONS.untyped());
    }
    if let Some(field) = find_filled_field(claim, of_claim) {
        return unmet(&field.to_string(), "claim", "without that field");
    }
    unmet(&find_filled_field(class, of_class)?.to_string(), "class", "without that field")
}

fn find_filled_field(object: &Object, fields: Vec<Field<Object, Json>>) -> Option<Field<Object, Json>> {
    fields.into_iter().find(|it| it.json(object).is_some_and(|value| !field::is_empty(value)))
}

fn find_unknown_parameter(class: &Object) -> Option<&str> {
    let parameters = storage_class::PARAMETERS.get(class);
    parameters.keys().find(|key| *key != REBUILD_AFTER || parameters.text(key).parse::<u32>().is_err())
}
