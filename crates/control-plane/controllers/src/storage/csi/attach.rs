//! `ControllerPublishVolume` for a VolumeAttachment, and `ControllerUnpublishVolume` when it is deleted.
//!
//! An attachment has a finalizer from before the first call until the second has succeeded.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::field::Field;
use xebec_model::object::metadata;
use xebec_model::{
    VolumeError, csi_node_driver, persistent_volume as pv, volume_attachment as attachment, volume_error,
};

use super::call::{
    CallFailure, CsiAnswer, CsiRequest, DriverCapabilities, StringMap, VolumeAccess, string_map,
};
use super::placement::registration;
use super::secrets::CallSecrets;
use super::task::{PreparedCall, VolumeOperation};
use super::{CsiView, CsiWork, find_again, is_called, with_finalizer};
use crate::finalizers::has_finalizer;
use crate::plan::Plan;
use crate::resources::{VOLUME_ATTACHMENTS, VOLUMES};

/// An attachment remembers the driver's name for its node, which may be gone when the volume is detached.
const NODE_ID: &str = "csi.alpha.kubernetes.io/node-id";

pub(super) fn finalizer(driver: &str) -> String {
    format!("external-attacher/{}", driver.replace('.', "-"))
}

pub(super) fn find_work(view: &dyn CsiView, attachment: &Object) -> Option<CsiWork> {
    let driver = Some(attachment::spec::ATTACHER.get(attachment)).filter(|driver| is_called(view, driver))?;
    let volume = view.find(VOLUMES, "", attachment::spec::source::PERSISTENT_VOLUME_NAME.get(attachment));
    let volume = volume.filter(|volume| pv::spec::csi::DRIVER.get(volume) == driver)?;
    let attachment = attachment.clone();
    if attachment.is_terminating() {
        let is_due = has_finalizer(&attachment, &finalizer(driver));
        is_due.then(|| VolumeOperation::Detach { attachment, volume }.into_work())
    } else {
        let is_due = !attachment::status::ATTACHED.get(&attachment);
        is_due.then(|| VolumeOperation::Attach { attachment, volume }.into_work())
    }
}

pub(super) fn prepare_attach(
    view: &dyn CsiView,
    attachment: &Object,
    volume: &Object,
    capabilities: DriverCapabilities,
) -> Result<PreparedCall, CallFailure> {
    let mut writes = Plan::empty();
    if !capabilities.publishes {
        mark_attached(attachment, StringMap::new(), &mut writes);
        return Ok(PreparedCall { writes, call: None });
    }
    let node_id = find_node_id(view, attachment)?;
    let mut held = with_finalizer(attachment, &finalizer(attachment::spec::ATTACHER.get(attachment)), true);
    metadata::ANNOTATIONS.insert(&mut held, NODE_ID, &node_id);
    writes.update(attachment, held);
    let request = CsiRequest::Publish {
        volume_id: pv::spec::csi::VOLUME_HANDLE.get(volume).to_owned(),
        node_id,
        access: VolumeAccess::from_volume(volume, capabilities),
        read_only: capabilities.publishes_read_only && pv::spec::csi::READ_ONLY.get(volume),
        context: string_map(pv::spec::csi::VOLUME_ATTRIBUTES.get(volume)),
    };
    let secrets = CallSecrets::read(view, pv::spec::csi::CONTROLLER_PUBLISH_SECRET_REF.find(volume))?;
    Ok(PreparedCall { writes, call: Some((request, secrets)) })
}

pub(super) fn prepare_detach(
    view: &dyn CsiView,
    attachment: &Object,
    volume: &Object,
    capabilities: DriverCapabilities,
) -> Result<PreparedCall, CallFailure> {
    debug_assert!(attachment.is_terminating(), "a volume stays attached until its attachment is deleted");
    let mut writes = Plan::empty();
    if !capabilities.publishes {
        release(attachment, &mut writes);
        return Ok(PreparedCall { writes, call: None });
    }
    let volume_id = pv::spec::csi::VOLUME_HANDLE.get(volume).to_owned();
    let request = CsiRequest::Unpublish { volume_id, node_id: find_node_id(view, attachment)? };
    let secrets = CallSecrets::read(view, pv::spec::csi::CONTROLLER_PUBLISH_SECRET_REF.find(volume))?;
    Ok(PreparedCall { writes, call: Some((request, secrets)) })
}

/// The ID of the first call stays, so that the volume is detached from where it was attached.
fn find_node_id(view: &dyn CsiView, attachment: &Object) -> Result<String, CallFailure> {
    let node = attachment::spec::NODE_NAME.get(attachment);
    let entry = registration(view, node, attachment::spec::ATTACHER.get(attachment));
    let id =
        attachment.annotation(NODE_ID).or(entry.as_ref().map(|entry| csi_node_driver::NODE_ID.get(entry)));
    let missing =
        format!("the driver is not registered on node {node:?}: check that its node plugin runs there");
    id.map(str::to_owned).ok_or(CallFailure::invalid(missing))
}

pub(super) fn conclude_attach(
    view: &dyn CsiView,
    attachment: &Object,
    outcome: Result<CsiAnswer, CallFailure>,
    now: Timestamp,
    plan: &mut Plan,
) {
    let Some(attachment) = find_again(view, VOLUME_ATTACHMENTS, attachment) else { return };
    match outcome {
        Ok(CsiAnswer::Published(context)) => mark_attached(&attachment, context, plan),
        Ok(_) => {}
        Err(failure) => report(&attachment, attachment::status::ATTACH_ERROR, failure, now, plan),
    }
}

pub(super) fn conclude_detach(
    view: &dyn CsiView,
    attachment: &Object,
    outcome: Result<CsiAnswer, CallFailure>,
    now: Timestamp,
    plan: &mut Plan,
) {
    let Some(attachment) = find_again(view, VOLUME_ATTACHMENTS, attachment) else { return };
    match outcome {
        Ok(_) => release(&attachment, plan),
        Err(failure) => report(&attachment, attachment::status::DETACH_ERROR, failure, now, plan),
    }
}

fn mark_attached(attachment: &Object, context: StringMap, plan: &mut Plan) {
    let mut attached = attachment.clone();
    attachment::status::ATTACHED.set(&mut attached, true);
    attachment::status::ATTACH_ERROR.remove(&mut attached);
    for (key, value) in context {
        attachment::status::ATTACHMENT_METADATA.insert(&mut attached, &key, value);
    }
    plan.update_status(attachment, attached);
}

fn release(attachment: &Object, plan: &mut Plan) {
    plan.update(
        attachment,
        with_finalizer(attachment, &finalizer(attachment::spec::ATTACHER.get(attachment)), false),
    );
}

/// The node shows an `attachError` in the events of its pod.
fn report(
    attachment: &Object,
    field: Field<Object, VolumeError>,
    failure: CallFailure,
    now: Timestamp,
    plan: &mut Plan,
) {
    let mut error = VolumeError::default();
    let mut failed = attachment.clone();
    volume_error::TIME.set(&mut error, now);
    volume_error::MESSAGE.set(&mut error, failure.message);
    volume_error::ERROR_CODE.set_or_omit(&mut error, failure.code.unwrap_or_default());
    field.set(&mut failed, error);
    plan.update_status(attachment, failed);
}
