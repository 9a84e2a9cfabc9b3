//! Keeps the phase of each volume, by its `claimRef` and that claim.
//!
//! `Released` with the policy `Delete` tells the volume's provisioner to delete the data. The leader's view has
//! every write, so a claim that it lacks is gone.

use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_model::untyped::storage::{BOUND_BY_CONTROLLER, PROVISIONED_BY};

use super::claim_events::COMPONENT;
use super::{claim_of_volume, object_keys, volume_key};
use crate::controller::{Controller, ObjectKey};
use crate::fields::{claim, object, volume};
use crate::plan::Plan;
use crate::resources::{VOLUME_CLAIMS, VOLUMES};
use crate::storage_link::StorageLink;
use crate::view::ClusterView;

/// The controller of PersistentVolumes.
pub(crate) struct VolumePhase;

impl Controller for VolumePhase {
    fn name(&self) -> &'static str {
        "persistent-volume"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            VOLUMES => vec![ObjectKey::from_object(resource, object)],
            VOLUME_CLAIMS => {
                let link = StorageLink::VolumesOfClaim(object.namespace().into(), object.name().into());
                object_keys(VOLUMES, &view.linked(&link))
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(volume) = view.get(VOLUMES, "", &key.name) else { return plan };
        let claim = claim_of_volume(view, &volume);
        match claim.as_ref().map(|claim| claim::VOLUME_NAME.get(claim)) {
            _ if volume::CLAIM_UID.get(&volume).is_empty() => {
                set_phase(&volume, "Available", "", now, &mut plan)
            }
            None => release(&volume, now, &mut plan),
            // A user rescues the volume for a new claim, so its provisioner must no longer delete it.
            Some("") if matches!(volume::PHASE.get(&volume), "Released" | "Failed") => {
                set_phase(&volume, "Available", "", now, &mut plan);
            }
            // The binding is half done.
            Some("") => {}
            Some(name) if name == volume.name() => set_phase(&volume, "Bound", "", now, &mut plan),
            Some(_) if is_disposable(&volume) => release(&volume, now, &mut plan),
            Some(_) => unbind(&volume, &mut plan),
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.names(VOLUMES).iter().filter_map(|name| volume_key(name)).collect()
    }
}

fn is_disposable(volume: &Object) -> bool {
    volume.annotation(PROVISIONED_BY).is_some() && volume::RECLAIM_POLICY.get(volume) == "Delete"
}

fn release(volume: &Object, now: Timestamp, plan: &mut Plan) {
    let has_provisioner = is_disposable(volume) || !volume::CSI_DRIVER.get(volume).is_empty();
    let (reason, message) = match volume::RECLAIM_POLICY.get(volume) {
        "Recycle" => ("VolumeFailedRecycle", "the reclaim policy Recycle is not supported"),
        "Delete" if !has_provisioner => ("VolumeFailedDelete", "no provisioner made this volume"),
        _ => return set_phase(volume, "Released", "", now, plan),
    };
    if volume::PHASE.get(volume) != "Failed" {
        let message = format!("{message}: remove its data by hand, then delete the volume");
        set_phase(volume, "Failed", &message, now, plan);
        plan.warn(COMPONENT, volume, reason, message);
    }
}

/// Frees a volume whose claim took another one. A user's reservation by name stays.
fn unbind(volume: &Object, plan: &mut Plan) {
    let mut free = volume.clone();
    if volume.annotation(BOUND_BY_CONTROLLER).is_some() {
        volume::CLAIM_REF.remove(&mut free);
        object::ANNOTATIONS.remove_key(&mut free, BOUND_BY_CONTROLLER);
    } else {
        volume::CLAIM_UID.remove(&mut free);
    }
    plan.update(volume, free);
}

fn set_phase(volume: &Object, phase: &str, message: &str, now: Timestamp, plan: &mut Plan) {
    if volume::PHASE.get(volume) != phase {
        let mut changed = volume.clone();
        volume::PHASE.set(&mut changed, phase);
        volume::MESSAGE.set(&mut changed, message);
        volume::PHASE_TRANSITION_TIME.set(&mut changed, now);
        plan.update_status(volume, changed);
    }
}
