//! Follows a bound claim that asks for more than it has.
//!
//! A folder has no size of its own, so a local-path volume only changes its numbers. A CSI volume grows by its
//! driver's controller and by its node.

use xebec_api::object::Object;
use xebec_model::storage::{LOCAL_PATH_PROVISIONER, PROVISIONED_BY, capacity_bytes, requested_bytes};
use xebec_model::{persistent_volume as pv, persistent_volume_claim as pvc};

use super::claim_events::{COMPONENT, inform};
use super::{csi, requested_size};
use crate::plan::Plan;
use crate::resources::CSI_DRIVERS;
use crate::view::ClusterView;

pub(super) fn reconcile(view: &dyn ClusterView, claim: &Object, volume: &Object, plan: &mut Plan) {
    if requested_bytes(claim) <= capacity_bytes(claim) {
        return;
    }
    if view.get(CSI_DRIVERS, "", pv::spec::csi::DRIVER.get(volume)).as_ref().is_some_and(csi::wants_calls) {
        return;
    }
    if volume.annotation(PROVISIONED_BY) != Some(LOCAL_PATH_PROVISIONER) {
        let message = "waiting for an external controller to expand this PVC";
        return inform(view, claim, "ExternalExpanding", message.to_owned(), plan);
    }
    let mut larger = volume.clone();
    if capacity_bytes(volume) < requested_bytes(claim) {
        pv::spec::CAPACITY.insert(&mut larger, "storage", requested_size(claim));
    }
    let mut expanded = claim.clone();
    pv::spec::CAPACITY.copy_to(&larger, pvc::status::CAPACITY, &mut expanded);
    plan.update(volume, larger);
    plan.update_status(claim, expanded);
    plan.record(COMPONENT, claim, "VolumeResizeSuccessful", format!("Resized volume {}", volume.name()));
}
