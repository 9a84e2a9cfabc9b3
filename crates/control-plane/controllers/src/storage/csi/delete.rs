//! `DeleteVolume` for a volume that its driver has provisioned, once it is released and detached.
//!
//! A volume with the policy `Delete` has a finalizer, so its data goes even if it is deleted before its claim.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::storage::PROVISIONED_BY;
use xebec_model::{
    ReclaimPolicy, SecretReference, VolumePhase, persistent_volume as pv, persistent_volume_claim as pvc,
    secret_reference,
};

use super::call::{CallFailure, CsiAnswer, CsiRequest, DriverCapabilities};
use super::secrets::CallSecrets;
use super::task::{PreparedCall, VolumeOperation};
use super::{
    COMPONENT, CsiView, CsiWork, attach, claim_key, find_again, is_called, update_work, with_finalizer,
};
use crate::finalizers::has_finalizer;
use crate::plan::Plan;
use crate::resources::VOLUMES;
use crate::storage::is_reserved_for;

const FINALIZER: &str = "external-provisioner.volume.kubernetes.io/finalizer";
/// A volume remembers the provisioner's Secret, because its class and claim may be gone when it is needed.
const SECRET_NAMESPACE: &str = "volume.kubernetes.io/provisioner-deletion-secret-namespace";
const SECRET_NAME: &str = "volume.kubernetes.io/provisioner-deletion-secret-name";

/// Gives a new volume what its deletion needs.
pub(super) fn with_deletion_settings(mut volume: Object, reference: Option<&SecretReference>) -> Object {
    if let Some(reference) = reference {
        metadata::ANNOTATIONS.insert(
            &mut volume,
            SECRET_NAMESPACE,
            secret_reference::NAMESPACE.get(reference),
        );
        metadata::ANNOTATIONS.insert(&mut volume, SECRET_NAME, secret_reference::NAME.get(reference));
    }
    with_finalizer(&volume, FINALIZER, is_disposable(&volume))
}

pub(super) fn find_work(view: &dyn CsiView, volume: &Object) -> Option<CsiWork> {
    let driver = Some(pv::spec::csi::DRIVER.get(volume)).filter(|driver| is_called(view, driver))?;
    let is_attached = view.has_attachment(volume.name());
    // A terminating volume can get no finalizer. Without a claim to wait for, it goes and its data stays.
    let is_held = is_disposable(volume)
        && (!volume.is_terminating()
            || (has_finalizer(volume, FINALIZER) && !pv::spec::claim_ref::UID.get(volume).is_empty()));
    if is_held && !is_attached && is_released(view, volume) {
        return Some(VolumeOperation::Delete { volume: volume.clone() }.into_work());
    }
    let mut changed = with_finalizer(volume, FINALIZER, is_held);
    if !is_attached {
        // If the driver's attacher sidecar ever ran, it has left its own finalizer on the volume.
        changed = with_finalizer(&changed, &attach::finalizer(driver), false);
    }
    update_work(volume, changed)
}

fn is_disposable(volume: &Object) -> bool {
    pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.is(volume, ReclaimPolicy::Delete)
        && volume.annotation(PROVISIONED_BY) == Some(pv::spec::csi::DRIVER.get(volume))
}

/// The phase lags behind a user who rescues the volume by changing its `claimRef`.
fn is_released(view: &dyn CsiView, volume: &Object) -> bool {
    let key = claim_key(volume);
    let is_wanted = view.find(&key.resource, &key.namespace, &key.name).is_some_and(|claim| {
        is_reserved_for(volume, &claim) && ["", volume.name()].contains(&pvc::spec::VOLUME_NAME.get(&claim))
    });
    pv::status::PHASE.is(volume, VolumePhase::Released)
        && !pv::spec::claim_ref::UID.get(volume).is_empty()
        && !is_wanted
}

pub(super) fn prepare(
    view: &dyn CsiView,
    volume: &Object,
    capabilities: DriverCapabilities,
) -> Result<PreparedCall, CallFailure> {
    assert!(
        is_disposable(volume) && pv::status::PHASE.is(volume, VolumePhase::Released),
        "only a released volume with the policy Delete loses its data"
    );
    if !capabilities.creates {
        return Err(CallFailure::lacks("CREATE_DELETE_VOLUME"));
    }
    let name = volume.annotation(SECRET_NAME).filter(|name| !name.is_empty());
    let reference =
        name.map(|name| json!({"namespace": volume.annotation(SECRET_NAMESPACE), "name": name}).into());
    let request = CsiRequest::Delete { volume_id: pv::spec::csi::VOLUME_HANDLE.get(volume).to_owned() };
    Ok(PreparedCall {
        writes: Plan::empty(),
        call: Some((request, CallSecrets::read(view, reference.as_ref())?)),
    })
}

pub(super) fn conclude(
    view: &dyn CsiView,
    volume: &Object,
    outcome: Result<CsiAnswer, CallFailure>,
    plan: &mut Plan,
) {
    let Some(volume) = find_again(view, VOLUMES, volume) else { return };
    if let Err(failure) = outcome {
        return plan.warn(COMPONENT, &volume, "VolumeFailedDelete", failure.message);
    }
    plan.update(&volume, with_finalizer(&volume, FINALIZER, false));
    plan.delete(VOLUMES, &volume);
}
