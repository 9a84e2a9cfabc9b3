//! What the built-in provisioners cannot give. Their volumes are folders or disk images, for pods on one node.

use xebec_apimachinery::object::Object;
use xebec_model::local_disk::makes_local_disks;
use xebec_model::replicated::{REBUILD_AFTER, REPLICATED_PROVISIONER};
use xebec_model::volume_restore::source_backup;
use xebec_model::{
    VolumeBindingMode, VolumeMode, persistent_volume_claim, persistent_volume_claim_spec as spec,
    storage_class,
};

use crate::field_ref::FieldRef;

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
    let spec = FieldRef::in_object(claim, persistent_volume_claim::SPEC);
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
    if let Some(mode) = spec.items(spec::ACCESS_MODES).iter().find(|mode| mode.text().ends_with("Many")) {
        return unmet(&format!("the access mode {}", mode.text()), "claim", "with ReadWriteOnce");
    }
    if (!is_disk || is_replicated) && spec::VOLUME_MODE.is(spec.part(), VolumeMode::Block) {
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
    let of_claim = of_claim.into_iter().map(|field| (spec.at(field), "claim"));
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
    let of_class = of_class.into_iter().map(|field| (FieldRef::in_object(class, field), "class"));
    let (field, object) = of_claim.chain(of_class).find(|(field, _)| !field.is_empty())?;
    unmet(&field.path.to_string(), object, "without that field")
}

fn find_unknown_parameter(class: &Object) -> Option<&str> {
    let parameters = storage_class::PARAMETERS.get(class);
    parameters.keys().find(|key| *key != REBUILD_AFTER || parameters.text(key).parse::<u32>().is_err())
}
