//! The controllers of claims and volumes.
//!
//! A binding is two references, written in this order: the volume's `claimRef`, then the claim's
//! `volumeName`. The phases follow from them. Each step is derived from the stored objects, so a plan may be
//! interrupted anywhere.
//!
//! No controller here deletes data. They mark a volume as `Released`, and its provisioner does the rest.

mod attach_detach;
mod attached_volumes;
mod claim_binder;
mod claim_events;
pub mod csi;
mod ephemeral_claims;
mod expansion;
mod local_disk;
mod local_path;
mod protection;
mod provisioning;
mod replicated;
mod sleeping_users;
pub(crate) mod storage_link;
#[cfg(test)]
mod tests;
mod volume_phase;
pub(crate) mod written_volumes;

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::storage::claim_names;
use xebec_model::{persistent_volume as pv, persistent_volume_claim as pvc, volume_attachment};

pub(crate) use attach_detach::AttachDetach;
pub(crate) use attached_volumes::AttachedVolumes;
pub(crate) use claim_binder::ClaimBinder;
pub(crate) use ephemeral_claims::{EphemeralClaims, has_claim_templates};
pub(crate) use local_path::LocalPathClass;
pub(crate) use protection::StorageProtection;
pub(crate) use replicated::ReplicatedVolumes;
pub(crate) use volume_phase::VolumePhases;

use crate::controller::ObjectKey;
use crate::resources::{VOLUME_CLAIMS, VOLUMES};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

/// Whether a volume is reserved for this claim. A user may leave out the uid.
fn is_reserved_for(volume: &Object, claim: &Object) -> bool {
    pv::spec::claim_ref::NAMESPACE.get(volume) == claim.namespace()
        && pv::spec::claim_ref::NAME.get(volume) == claim.name()
        && ["", claim.uid()].contains(&pv::spec::claim_ref::UID.get(volume))
}

/// The size that a claim requests, as it is written.
fn requested_size(claim: &Object) -> Value {
    pvc::spec::resources::REQUESTS.get(claim).json("storage").cloned().unwrap_or_default()
}

/// The claim for which a volume is reserved, if it exists.
fn claim_of_volume(view: &dyn ClusterView, volume: &Object) -> Option<Object> {
    let claim = view.get(
        VOLUME_CLAIMS,
        pv::spec::claim_ref::NAMESPACE.get(volume),
        pv::spec::claim_ref::NAME.get(volume),
    )?;
    is_reserved_for(volume, &claim).then_some(claim)
}

/// The pods that use the claim of a volume, if that claim names the volume too.
fn pods_of_volume(view: &dyn ClusterView, volume: &Object) -> Vec<Object> {
    let claim =
        claim_of_volume(view, volume).filter(|claim| pvc::spec::VOLUME_NAME.get(claim) == volume.name());
    claim.map(|claim| pods_of_claim(view, &claim)).unwrap_or_default()
}

fn pods_of_claim(view: &dyn ClusterView, claim: &Object) -> Vec<Object> {
    view.linked(&StorageLink::PodsOfClaim(claim.namespace().into(), claim.name().into()))
}

/// The keys of the claims that a pod uses.
fn claim_keys(pod: &Object) -> impl Iterator<Item = ObjectKey> {
    claim_names(pod).map(|name| ObjectKey::new(VOLUME_CLAIMS, pod.namespace(), name))
}

/// The key of the volume with this name, unless the name is empty.
fn volume_key(name: &str) -> Option<ObjectKey> {
    (!name.is_empty()).then(|| ObjectKey::new(VOLUMES, "", name))
}

/// The key of the volume that a VolumeAttachment names.
fn attached_volume_key(attachment: &Object) -> Option<ObjectKey> {
    volume_key(volume_attachment::spec::source::PERSISTENT_VOLUME_NAME.get(attachment))
}

/// The key of the claim that a volume's `claimRef` names.
fn claim_key(volume: &Object) -> ObjectKey {
    let [namespace, name] =
        [pv::spec::claim_ref::NAMESPACE, pv::spec::claim_ref::NAME].map(|field| field.get(volume));
    ObjectKey::new(VOLUME_CLAIMS, namespace, name)
}

fn object_keys(resource: &str, objects: &[Object]) -> Vec<ObjectKey> {
    objects.iter().map(|object| ObjectKey::from_object(resource, object)).collect()
}
