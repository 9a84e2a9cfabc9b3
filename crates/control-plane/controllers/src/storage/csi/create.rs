//! `CreateVolume` for a claim that the binder has handed to a driver.
//!
//! The claim has a finalizer from before the call until its PersistentVolume exists or the driver has rejected
//! the call. Even a deleted claim thus gets its PersistentVolume, whose reclaim policy then applies.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::storage::{PROVISIONED_BY, SELECTED_NODE, capacity_bytes, class_name, requested_bytes};
use xebec_model::{
    AccessMode as RequestedMode, ClaimPhase, VolumeMode, persistent_volume as pv,
    persistent_volume_claim as pvc, storage_class, volume_attributes_class,
};

use super::call::{
    AccessMode, CallFailure, CreatedVolume, CsiAnswer, CsiRequest, DriverCapabilities, FailureKind,
    NewVolume, StringMap, VolumeAccess, clamp_bytes, string_map,
};
use super::class_parameters::{ClassParameters, PROVISIONER_SECRET, VOLUME_SECRETS};
use super::secrets::CallSecrets;
use super::task::{PreparedCall, VolumeOperation};
use super::{
    COMPONENT, CsiView, CsiWork, clone_source, delete, find_again, is_called, placement, update_work,
    with_finalizer,
};
use crate::finalizers::has_finalizer;
use crate::plan::Plan;
use crate::resources::{ATTRIBUTES_CLASSES, STORAGE_CLASSES, VOLUME_CLAIMS, VOLUMES};
use crate::storage::claim_binder::{claim_reference, waits_for_consumer};
use crate::storage::provisioning::PROVISIONER_ANNOTATIONS;
use crate::storage::requested_size;

const FINALIZER: &str = "xebec.io/provisioning";

pub(super) fn volume_name(claim: &Object) -> String {
    format!("pvc-{}", claim.uid())
}

pub(super) fn find_work(view: &dyn CsiView, claim: &Object) -> Option<CsiWork> {
    match find_class_if_due(view, claim) {
        Some(class) => Some(VolumeOperation::Create { claim: claim.clone(), class }.into_work()),
        None if waits_for_class(view, claim) => None,
        None => update_work(claim, with_finalizer(claim, FINALIZER, false)),
    }
}

/// A class is changed by deleting it and creating it again. A call may still be unanswered meanwhile.
fn waits_for_class(view: &dyn CsiView, claim: &Object) -> bool {
    pvc::spec::VOLUME_NAME.get(claim).is_empty()
        && !claim.is_terminating()
        && class_name(claim).is_some_and(|name| view.find(STORAGE_CLASSES, "", name).is_none())
}

fn find_class_if_due(view: &dyn CsiView, claim: &Object) -> Option<Object> {
    let driver = claim.annotation(PROVISIONER_ANNOTATIONS[0]).filter(|driver| is_called(view, driver))?;
    let class = view.find(STORAGE_CLASSES, "", class_name(claim)?)?;
    let is_wanted = pvc::spec::VOLUME_NAME.get(claim).is_empty()
        && !claim.is_terminating()
        && (claim.annotation(SELECTED_NODE).is_some() || !waits_for_consumer(&class));
    let is_due = (is_wanted || has_finalizer(claim, FINALIZER))
        && storage_class::PROVISIONER.get(&class) == driver
        && view.find(VOLUMES, "", &volume_name(claim)).is_none();
    is_due.then_some(class)
}

pub(super) fn prepare(
    view: &dyn CsiView,
    claim: &Object,
    class: &Object,
    node: &str,
    capabilities: DriverCapabilities,
) -> Result<PreparedCall, CallFailure> {
    let name = volume_name(claim);
    let driver = storage_class::PROVISIONER.get(class);
    let parameters = ClassParameters { class, claim, volume_name: &name };
    let source = source_volume(view, claim, driver)?;
    check_demands(claim, source.is_some(), capabilities)?;
    // No volume is created that could not be stored.
    new_volume(claim, class, &CreatedVolume::default())?;
    let access = |mode: &str| VolumeAccess {
        mode: AccessMode::from_requested(RequestedMode::parse(mode), capabilities),
        is_block: is_block(claim),
        fs_type: parameters.fs_type().to_owned(),
        mount_flags: storage_class::MOUNT_OPTIONS.get(class).map(str::to_owned).collect(),
    };
    let topologies = || placement::topologies(view, class, claim.annotation(SELECTED_NODE), node);
    let request = NewVolume {
        name: name.clone(),
        required_bytes: clamp_bytes(requested_bytes(claim)),
        accesses: pvc::spec::ACCESS_MODES.get(claim).texts().map(access).collect(),
        parameters: parameters.for_driver()?,
        mutable_parameters: mutable_parameters(view, claim, driver)?,
        source_volume_id: source.map(|source| pv::spec::csi::VOLUME_HANDLE.get(&source).to_owned()),
        topologies: if capabilities.has_topology { topologies()? } else { Vec::new() },
    };
    let secrets = CallSecrets::read(view, parameters.secret(PROVISIONER_SECRET)?.as_ref())?;
    let mut writes = Plan::empty();
    clone_source::protect(view, claim, &mut writes);
    writes.update(claim, with_finalizer(claim, FINALIZER, true));
    writes.record(
        COMPONENT,
        claim,
        "Provisioning",
        format!("CSI driver {driver} is provisioning volume {name}"),
    );
    Ok(PreparedCall { writes, call: Some((CsiRequest::Create(Box::new(request)), secrets)) })
}

fn is_block(claim: &Object) -> bool {
    pvc::spec::VOLUME_MODE.is(claim, VolumeMode::Block)
}

fn check_demands(
    claim: &Object,
    is_clone: bool,
    capabilities: DriverCapabilities,
) -> Result<(), CallFailure> {
    if pvc::spec::SELECTOR.is_set(claim) {
        return Err(CallFailure::invalid("a claim with a selector gets no new volume: remove spec.selector"));
    }
    let needs = [
        (!capabilities.creates, "CREATE_DELETE_VOLUME"),
        (is_clone && !capabilities.clones, "CLONE_VOLUME"),
        (
            !pvc::spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(claim).is_empty() && !capabilities.modifies,
            "MODIFY_VOLUME",
        ),
    ];
    needs
        .into_iter()
        .find(|(is_unmet, _)| *is_unmet)
        .map_or(Ok(()), |(_, name)| Err(CallFailure::lacks(name)))
}

/// The volume that a claim wants cloned.
pub(super) fn source_volume(
    view: &dyn CsiView,
    claim: &Object,
    driver: &str,
) -> Result<Option<Object>, CallFailure> {
    let name = pvc::spec::data_source_ref::NAME.get(claim);
    let refuse = |problem: &str| CallFailure::invalid(format!("the dataSource {name:?} {problem}"));
    match pvc::spec::data_source_ref::KIND.get(claim) {
        "" => return Ok(None),
        "PersistentVolumeClaim" => {}
        "VolumeSnapshot" => return Err(refuse("is a snapshot: run the driver with its sidecars instead")),
        _ => return Err(refuse("needs a volume populator: check that one runs")),
    }
    if !["", claim.namespace()].contains(&pvc::spec::data_source_ref::NAMESPACE.get(claim)) {
        return Err(refuse("is in another namespace: clone a claim of the same namespace"));
    }
    let source = view.find(VOLUME_CLAIMS, claim.namespace(), name).ok_or_else(|| refuse("does not exist"))?;
    let is_kept = !source.is_terminating() || clone_source::is_protected(&source);
    let is_bound = pvc::status::PHASE.is(&source, ClaimPhase::Bound) && is_kept;
    let volume = match view.find(VOLUMES, "", pvc::spec::VOLUME_NAME.get(&source)) {
        Some(volume) if is_bound => volume,
        _ => return Err(refuse("is not bound, or is being deleted")),
    };
    let problems = [
        (pv::spec::csi::DRIVER.get(&volume) != driver, "belongs to another driver: use the source's class"),
        (is_block(&source) != is_block(claim), "has another volumeMode: use the same"),
        (requested_bytes(&source) > requested_bytes(claim), "is larger: request at least its size"),
    ];
    problems.into_iter().find(|(applies, _)| *applies).map_or(Ok(Some(volume)), |(_, it)| Err(refuse(it)))
}

fn mutable_parameters(view: &dyn CsiView, claim: &Object, driver: &str) -> Result<StringMap, CallFailure> {
    let name = pvc::spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(claim);
    match view.find(ATTRIBUTES_CLASSES, "", name) {
        _ if name.is_empty() => Ok(StringMap::new()),
        Some(class) if volume_attributes_class::DRIVER_NAME.get(&class) == driver => {
            Ok(string_map(volume_attributes_class::PARAMETERS.get(&class)))
        }
        _ => {
            Err(CallFailure::invalid(format!("the driver has no VolumeAttributesClass {name:?}: create it")))
        }
    }
}

pub(super) fn conclude(
    view: &dyn CsiView,
    claim: &Object,
    class: &Object,
    outcome: Result<CsiAnswer, CallFailure>,
    plan: &mut Plan,
) {
    let volume = outcome.and_then(|answer| match answer {
        CsiAnswer::Created(created) if !created.volume_id.is_empty() => new_volume(claim, class, &created),
        _ => Err(CallFailure::invalid("CreateVolume has returned no volume_id")),
    });
    match volume {
        Ok(volume) => report_volume(claim, volume, plan),
        Err(failure) => report_failure(view, claim, class, &failure, plan),
    }
}

/// A volume that is too small never binds. It is stored all the same, so that it goes with its claim.
fn report_volume(claim: &Object, volume: Object, plan: &mut Plan) {
    let name = volume_name(claim);
    let is_too_small = capacity_bytes(&volume) < requested_bytes(claim);
    plan.create(volume);
    if is_too_small {
        let message = format!("the driver has made volume {name} too small: create the claim again");
        return plan.warn(COMPONENT, claim, "ProvisioningFailed", message);
    }
    plan.record(COMPONENT, claim, "ProvisioningSucceeded", format!("Successfully provisioned volume {name}"));
}

fn report_failure(
    view: &dyn CsiView,
    claim: &Object,
    class: &Object,
    failure: &CallFailure,
    plan: &mut Plan,
) {
    let message =
        format!("failed to provision volume with StorageClass {:?}: {}", class.name(), failure.message);
    plan.warn(COMPONENT, claim, "ProvisioningFailed", message);
    let Some(claim) = find_again(view, VOLUME_CLAIMS, claim) else { return };
    match failure.kind {
        FailureKind::Uncertain => return,
        // The finalizer stays, because an earlier call may have created a volume. A terminating claim loses
        // it all the same: if its namespace is being deleted, the Secret that the call needs never returns.
        FailureKind::Invalid if !claim.is_terminating() => return,
        _ => {}
    }
    let mut changed = with_finalizer(&claim, FINALIZER, false);
    if failure.kind == FailureKind::Exhausted {
        // The scheduler then chooses again.
        metadata::ANNOTATIONS.remove_key(&mut changed, SELECTED_NODE);
    }
    plan.update(&claim, changed);
}

fn new_volume(claim: &Object, class: &Object, created: &CreatedVolume) -> Result<Object, CallFailure> {
    let name = volume_name(claim);
    let driver = storage_class::PROVISIONER.get(class);
    let parameters = ClassParameters { class, claim, volume_name: &name };
    let size = match created.capacity_bytes {
        ..=0 => requested_size(claim),
        bytes => Quantity::from_bytes(bytes).to_string().into(),
    };
    let mut volume = crate::ensure::object(json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {PROVISIONED_BY: driver}},
        "spec": {"storageClassName": class.name(), "claimRef": claim_reference(claim), "capacity": {"storage": size},
            "csi": {"driver": driver, "volumeHandle": created.volume_id, "volumeAttributes": created.context}},
    }));
    pvc::spec::ACCESS_MODES.copy_to(claim, pv::spec::ACCESS_MODES, &mut volume);
    pvc::spec::VOLUME_MODE.copy_to(claim, pv::spec::VOLUME_MODE, &mut volume);
    pvc::spec::VOLUME_ATTRIBUTES_CLASS_NAME.copy_to(
        claim,
        pv::spec::VOLUME_ATTRIBUTES_CLASS_NAME,
        &mut volume,
    );
    storage_class::RECLAIM_POLICY.copy_to(class, pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY, &mut volume);
    storage_class::MOUNT_OPTIONS.copy_to(class, pv::spec::MOUNT_OPTIONS, &mut volume);
    if !is_block(claim) {
        pv::spec::csi::FS_TYPE.set(&mut volume, parameters.fs_type());
    }
    if let Some(selector) = placement::node_selector(&created.topologies) {
        pv::spec::node_affinity::REQUIRED.set(&mut volume, selector);
    }
    for (usage, field) in VOLUME_SECRETS {
        if let Some(reference) = parameters.secret(usage)? {
            field.set(&mut volume, reference);
        }
    }
    Ok(delete::with_deletion_settings(volume, parameters.secret(PROVISIONER_SECRET)?.as_ref()))
}
