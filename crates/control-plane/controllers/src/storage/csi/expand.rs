//! `ControllerExpandVolume` for a bound claim that asks for more than it has.
//!
//! ```text
//!   ControllerResizeInProgress ─► NodeResizePending ─► done, by the node
//!        │        ▲        └────► done, if no file system has to grow
//!        ▼        │
//!   ControllerResizeInfeasible
//! ```
//!
//! `allocatedResources` has the size that the driver is asked for. It follows the claim's request only between
//! expansions, or after the driver has said that it is infeasible.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::storage::{capacity_bytes, requested_bytes};
use xebec_model::{ClaimPhase, persistent_volume as pv, persistent_volume_claim as pvc};

use super::call::{
    CallFailure, CsiAnswer, CsiRequest, DriverCapabilities, FailureKind, VolumeAccess, clamp_bytes,
};
use super::secrets::CallSecrets;
use super::task::{PreparedCall, VolumeOperation};
use super::{COMPONENT, CsiView, CsiWork, find_again, is_called};
use crate::conditions;
use crate::plan::Plan;
use crate::resources::{VOLUME_CLAIMS, VOLUMES};
use crate::storage::expansion::{
    FAILED, RESIZING, STORAGE, WAITS_FOR_NODE, bytes, grow_volume, hand_to_node, is_nodes_turn, set_condition,
};
use crate::storage::{is_reserved_for, requested_size};

const IN_PROGRESS: &str = "ControllerResizeInProgress";

pub(super) fn find_work(view: &dyn CsiView, claim: &Object) -> Option<CsiWork> {
    if !pvc::status::PHASE.is(claim, ClaimPhase::Bound) || requested_bytes(claim) <= capacity_bytes(claim) {
        return None;
    }
    let volume = view.find(VOLUMES, "", pvc::spec::VOLUME_NAME.get(claim))?;
    let waits_for_node = is_nodes_turn(claim) && capacity_bytes(&volume) >= requested_bytes(claim);
    let is_due = !waits_for_node
        && is_reserved_for(&volume, claim)
        && is_called(view, pv::spec::csi::DRIVER.get(&volume));
    is_due.then(|| VolumeOperation::Expand { claim: claim.clone(), volume }.into_work())
}

pub(super) fn prepare(
    view: &dyn CsiView,
    claim: &Object,
    volume: &Object,
    capabilities: DriverCapabilities,
    now: Timestamp,
) -> Result<PreparedCall, CallFailure> {
    let mut started = claim.clone();
    let mut writes = Plan::empty();
    let size = target_size(claim);
    pvc::status::ALLOCATED_RESOURCES.insert(&mut started, STORAGE, size.clone());
    if !capabilities.expands {
        if !capabilities.expands_on_node {
            return Err(CallFailure::lacks("EXPAND_VOLUME"));
        }
        grow_volume(volume, &size, &mut writes);
        hand_to_node(COMPONENT, claim, started, now, &mut writes);
        return Ok(PreparedCall { writes, call: None });
    }
    let request = CsiRequest::Expand {
        volume_id: pv::spec::csi::VOLUME_HANDLE.get(volume).to_owned(),
        required_bytes: clamp_bytes(bytes(&size)),
        access: VolumeAccess::from_volume(volume, capabilities),
    };
    let secrets = CallSecrets::read(view, pv::spec::csi::CONTROLLER_EXPAND_SECRET_REF.find(volume))?;
    pvc::status::ALLOCATED_RESOURCE_STATUSES.insert(&mut started, STORAGE, IN_PROGRESS);
    conditions::remove(&mut started, WAITS_FOR_NODE);
    set_condition(&mut started, RESIZING, String::new(), now);
    writes.update_status(claim, started);
    writes.record(COMPONENT, claim, RESIZING, format!("The CSI driver is resizing volume {}", volume.name()));
    Ok(PreparedCall { writes, call: Some((request, secrets)) })
}

fn target_size(claim: &Object) -> Value {
    let is_begun = pvc::status::ALLOCATED_RESOURCE_STATUSES.get(claim).text(STORAGE) == IN_PROGRESS;
    match pvc::status::ALLOCATED_RESOURCES.get(claim).untyped().get(STORAGE) {
        Some(allocated) if is_begun => allocated.clone(),
        _ => requested_size(claim),
    }
}

pub(super) fn conclude(
    view: &dyn CsiView,
    claim: &Object,
    volume: &Object,
    outcome: Result<CsiAnswer, CallFailure>,
    now: Timestamp,
    plan: &mut Plan,
) {
    let Some(claim) = find_again(view, VOLUME_CLAIMS, claim) else { return };
    let Some(volume) = find_again(view, VOLUMES, volume) else { return };
    match outcome {
        Ok(CsiAnswer::Expanded { capacity_bytes, needs_node }) => {
            // Some drivers report no size.
            let size = Quantity::from_bytes(capacity_bytes.max(clamp_bytes(bytes(&target_size(&claim)))));
            let size = Value::from(size.to_string());
            grow_volume(&volume, &size, plan);
            if needs_node {
                hand_to_node(COMPONENT, &claim, claim.clone(), now, plan)
            } else {
                finish(&claim, size, plan)
            }
        }
        Ok(_) => {}
        Err(failure) => report_failure(&claim, failure, now, plan),
    }
}

fn finish(claim: &Object, size: Value, plan: &mut Plan) {
    let mut expanded = claim.clone();
    [RESIZING, FAILED].iter().for_each(|kind| conditions::remove(&mut expanded, kind));
    pvc::status::ALLOCATED_RESOURCE_STATUSES.remove(&mut expanded);
    pvc::status::CAPACITY.insert(&mut expanded, STORAGE, size);
    plan.update_status(claim, expanded);
    let message = format!("Resized volume {}", pvc::spec::VOLUME_NAME.get(claim));
    plan.record(COMPONENT, claim, "VolumeResizeSuccessful", message);
}

fn report_failure(claim: &Object, failure: CallFailure, now: Timestamp, plan: &mut Plan) {
    let mut failed = claim.clone();
    if failure.kind == FailureKind::Infeasible {
        pvc::status::ALLOCATED_RESOURCE_STATUSES.insert(&mut failed, STORAGE, "ControllerResizeInfeasible");
    }
    set_condition(&mut failed, FAILED, failure.message.clone(), now);
    plan.warn(COMPONENT, claim, "VolumeResizeFailed", failure.message);
    plan.update_status(claim, failed);
}
