//! Keeps the phase of each volume, by its `claimRef` and that claim.
//!
//! `Released` with the policy `Delete` tells the volume's provisioner to delete the data. The leader's view has
//! every write, so a claim that it lacks is gone.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::storage::{BOUND_BY_CONTROLLER, PROVISIONED_BY};
use xebec_model::{ReclaimPolicy, VolumePhase, persistent_volume as pv, persistent_volume_claim as pvc};

use super::claim_events::COMPONENT;
use super::{claim_of_volume, object_keys};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{VOLUME_CLAIMS, VOLUMES};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

/// The controller of PersistentVolumes.
pub(crate) struct VolumePhases;

impl Controller for VolumePhases {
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
        match claim.as_ref().map(|claim| pvc::spec::VOLUME_NAME.get(claim)) {
            _ if pv::spec::claim_ref::UID.get(&volume).is_empty() => {
                set_phase(&volume, VolumePhase::Available, "", now, &mut plan)
            }
            None => release(&volume, now, &mut plan),
            // A user rescues the volume for a new claim, so its provisioner must no longer delete it.
            Some("")
                if matches!(
                    pv::status::PHASE.find(&volume),
                    Some(VolumePhase::Released | VolumePhase::Failed)
                ) =>
            {
                set_phase(&volume, VolumePhase::Available, "", now, &mut plan);
            }
            // The binding is half done.
            Some("") => {}
            Some(name) if name == volume.name() => set_phase(&volume, VolumePhase::Bound, "", now, &mut plan),
            Some(_) if is_disposable(&volume) => release(&volume, now, &mut plan),
            Some(_) => unbind(&volume, &mut plan),
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(VOLUMES)
    }
}

fn is_disposable(volume: &Object) -> bool {
    volume.annotation(PROVISIONED_BY).is_some()
        && pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.is(volume, ReclaimPolicy::Delete)
}

fn release(volume: &Object, now: Timestamp, plan: &mut Plan) {
    let has_provisioner = is_disposable(volume) || !pv::spec::csi::DRIVER.get(volume).is_empty();
    let (reason, message) = match pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.find(volume) {
        Some(ReclaimPolicy::Recycle) => {
            ("VolumeFailedRecycle", "the reclaim policy Recycle is not supported")
        }
        Some(ReclaimPolicy::Delete) if !has_provisioner => {
            ("VolumeFailedDelete", "no provisioner made this volume")
        }
        _ => return set_phase(volume, VolumePhase::Released, "", now, plan),
    };
    if !pv::status::PHASE.is(volume, VolumePhase::Failed) {
        let message = format!("{message}: remove its data by hand, then delete the volume");
        set_phase(volume, VolumePhase::Failed, &message, now, plan);
        plan.warn(COMPONENT, volume, reason, message);
    }
}

/// Frees a volume whose claim took another one. A user's reservation by name stays.
fn unbind(volume: &Object, plan: &mut Plan) {
    let mut free = volume.clone();
    if volume.annotation(BOUND_BY_CONTROLLER).is_some() {
        pv::spec::CLAIM_REF.remove(&mut free);
        metadata::ANNOTATIONS.remove_key(&mut free, BOUND_BY_CONTROLLER);
    } else {
        pv::spec::claim_ref::UID.remove(&mut free);
    }
    plan.update(volume, free);
}

fn set_phase(volume: &Object, phase: VolumePhase, message: &str, now: Timestamp, plan: &mut Plan) {
    if !pv::status::PHASE.is(volume, phase) {
        let mut changed = volume.clone();
        pv::status::PHASE.set(&mut changed, phase);
        pv::status::MESSAGE.set(&mut changed, message);
        pv::status::LAST_PHASE_TRANSITION_TIME.set(&mut changed, now);
        plan.update_status(volume, changed);
    }
}
