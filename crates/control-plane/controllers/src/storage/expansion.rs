//! Follows a bound claim that asks for more than it has.
//!
//! A folder has no size of its own, so a local-path volume only changes its numbers. A local disk grows by its node,
//! and a CSI volume by its driver's controller and by its node. Both report their progress with the functions here.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::ConditionStatus::True;
use xebec_model::storage::{PROVISIONED_BY, capacity_bytes, requested_bytes};
use xebec_model::{persistent_volume as pv, persistent_volume_claim as pvc};
use xebec_volume_records::local_disk::is_local_disk;
use xebec_volume_records::local_path::LOCAL_PATH_PROVISIONER;

use super::claim_events::{COMPONENT, inform};
use super::{csi, local_disk, requested_size};
use crate::conditions::{self, NewCondition};
use crate::plan::Plan;
use crate::resources::CSI_DRIVERS;
use crate::view::ClusterView;

pub(super) const STORAGE: &str = "storage";
pub(super) const RESIZING: &str = "Resizing";
pub(super) const FAILED: &str = "ControllerResizeError";
pub(super) const WAITS_FOR_NODE: &str = "FileSystemResizePending";

pub(super) fn reconcile(
    view: &dyn ClusterView,
    claim: &Object,
    volume: &Object,
    now: Timestamp,
    plan: &mut Plan,
) {
    if requested_bytes(claim) <= capacity_bytes(claim) {
        return;
    }
    if view.get(CSI_DRIVERS, "", pv::spec::csi::DRIVER.get(volume)).as_ref().is_some_and(csi::wants_calls) {
        return;
    }
    if is_local_disk(volume) {
        return local_disk::expand(view, claim, volume, now, plan);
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
    pv::spec::CAPACITY.copy_to(&larger, pvc::status::ALLOCATED_RESOURCES, &mut expanded);
    plan.update(volume, larger);
    plan.update_status(claim, expanded);
    plan.record(COMPONENT, claim, "VolumeResizeSuccessful", format!("Resized volume {}", volume.name()));
}

pub(super) fn is_nodes_turn(claim: &Object) -> bool {
    pvc::status::ALLOCATED_RESOURCE_STATUSES.get(claim).text(STORAGE).starts_with("Node")
}

pub(super) fn grow_volume(volume: &Object, size: &Value, plan: &mut Plan) {
    if capacity_bytes(volume) < bytes(size) {
        let mut larger = volume.clone();
        pv::spec::CAPACITY.insert(&mut larger, STORAGE, size.clone());
        plan.update(volume, larger);
    }
}

pub(super) fn hand_to_node(
    component: &'static str,
    claim: &Object,
    mut pending: Object,
    now: Timestamp,
    plan: &mut Plan,
) {
    [RESIZING, FAILED].iter().for_each(|kind| conditions::remove(&mut pending, kind));
    let message = "Waiting for a node to grow the file system, which needs a pod that uses the claim";
    set_condition(&mut pending, WAITS_FOR_NODE, message.to_owned(), now);
    pvc::status::ALLOCATED_RESOURCE_STATUSES.insert(&mut pending, STORAGE, "NodeResizePending");
    plan.update_status(claim, pending);
    plan.record(component, claim, "FileSystemResizeRequired", message.to_owned());
}

pub(super) fn set_condition(claim: &mut Object, kind: &str, message: String, now: Timestamp) {
    conditions::replace(claim, &NewCondition { kind, status: True, reason: "", message }, now);
}

pub(super) fn bytes(size: &Value) -> i128 {
    Quantity::from_json(size).map_or(0, |quantity| quantity.value())
}
