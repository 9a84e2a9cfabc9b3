//! Binds each claim to a volume, and keeps the claim's phase.
//!
//! A claim takes the volume that it names, else one that is reserved for it, else the smallest free one that
//! fits. Without any, it asks for a new one. A binding is never moved: a claim whose volume is gone is `Lost`.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::pod::node_name;
use xebec_model::storage::{BIND_COMPLETED, BOUND_BY_CONTROLLER, SELECTED_NODE, capacity_bytes, class_name};
use xebec_model::{
    ClaimPhase, ReclaimPolicy, VolumeBindingMode, VolumePhase, event, persistent_volume as pv,
    persistent_volume_claim as pvc, storage_class,
};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_disk::is_local_disk;
use xebec_volume_records::local_path::{EARLIER_CLAIM, folder_node};
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::volume_move::count_moves;
use xebec_volume_rules::binding::find_mismatch;

use super::claim_events::{COMPONENT, warn};
use super::{claim_key, claim_keys, expansion, is_reserved_for, local_path, object_keys, provisioning};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{
    CSI_DRIVERS, DEPLOYMENTS, EVENTS, NODES, PODS, STORAGE_CLASSES, VOLUME_CLAIMS, VOLUMES,
};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

/// The controller of PersistentVolumeClaims.
pub(crate) struct ClaimBinder;

impl Controller for ClaimBinder {
    fn name(&self) -> &'static str {
        "persistent-volume-binder"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let linked = |link: StorageLink| object_keys(VOLUME_CLAIMS, &view.linked(&link));
        let name = || object.name().to_owned();
        let of_pods_on = |node: &str| Vec::from_iter(view.pods_on(node).iter().flat_map(claim_keys));
        match resource {
            VOLUME_CLAIMS => vec![ObjectKey::from_object(resource, object)],
            VOLUMES => {
                let class = class_name(object).unwrap_or_default();
                let takers = match pv::spec::claim_ref::NAME.get(object) {
                    "" if view.get(STORAGE_CLASSES, "", class).as_ref().is_some_and(waits_for_consumer) => {
                        Vec::new()
                    }
                    "" => linked(StorageLink::UnboundClaims(class.into())),
                    _ => vec![claim_key(object)],
                };
                // A deleted local disk leaves room for others.
                let neighbors = match folder_node(object) {
                    Some(node) if is_local_disk(object) && view.get(VOLUMES, "", object.name()).is_none() => {
                        of_pods_on(node)
                    }
                    _ => Vec::new(),
                };
                [takers, neighbors, linked(StorageLink::ClaimsOfVolume(name()))].concat()
            }
            STORAGE_CLASSES => [name(), String::new()].map(StorageLink::UnboundClaims).map(linked).concat(),
            CSI_DRIVERS => self.initial_keys(view),
            DEPLOYMENTS if local_path::is_rancher_provisioner(object) => self.initial_keys(view),
            PODS if node_name(object).is_some() => claim_keys(object).collect(),
            NODES => [of_pods_on(object.name()), linked(StorageLink::UnboundClaimsOnNode(name()))].concat(),
            EVENTS if is_expired_claim_event(view, object) => {
                vec![ObjectKey::new(
                    VOLUME_CLAIMS,
                    object.namespace(),
                    event::involved_object::NAME.get(object),
                )]
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(claim) = view.get(VOLUME_CLAIMS, &key.namespace, &key.name) else { return plan };
        match pvc::spec::VOLUME_NAME.get(&claim) {
            name if claim.annotation(BIND_COMPLETED).is_some() => {
                follow_volume(view, &claim, view.get(VOLUMES, "", name), now, &mut plan);
            }
            _ if claim.is_terminating() => {}
            "" => find_volume(view, &claim, &mut plan),
            name => take_named_volume(view, &claim, name, &mut plan),
        }
        if let Some(refusal) = view.last_rejection(key)
            && !plan.actions.is_empty()
        {
            let mut events = Plan::empty();
            warn(view, &claim, "FailedBinding", refusal, &mut events);
            plan.prepend_events(events);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(VOLUME_CLAIMS)
    }
}

/// Whether this is a claim's event that no longer exists. If the claim still waits, it gets the event again.
fn is_expired_claim_event(view: &dyn ClusterView, event: &Object) -> bool {
    event::involved_object::KIND.get(event) == "PersistentVolumeClaim"
        && view.get(EVENTS, event.namespace(), event.name()).is_none()
}

fn find_volume(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) {
    if local_path::hold_without_data(view, claim, plan) {
        return;
    }
    let class = class_name(claim).and_then(|name| view.get(STORAGE_CLASSES, "", name));
    let reserved = view.linked(&StorageLink::VolumesOfClaim(claim.namespace().into(), claim.name().into()));
    let reserved = smallest_fit(claim, reserved.into_iter().filter(|volume| is_reserved_for(volume, claim)));
    // The scheduler chooses among the free volumes of a class that waits for a pod.
    let may_choose = !class.as_ref().is_some_and(waits_for_consumer);
    match reserved.or_else(|| may_choose.then(|| find_free_volume(view, claim)).flatten()) {
        Some(volume) => bind(claim, &volume, plan),
        None => provisioning::request_volume(view, claim, class.as_ref(), plan),
    }
}

pub(super) fn waits_for_consumer(class: &Object) -> bool {
    storage_class::VOLUME_BINDING_MODE.is(class, VolumeBindingMode::WaitForFirstConsumer)
}

fn find_free_volume(view: &dyn ClusterView, claim: &Object) -> Option<Object> {
    let selector = pvc::spec::SELECTOR.get(claim).parse();
    let free = view.linked(&StorageLink::FreeVolumes(class_name(claim).unwrap_or_default().into()));
    smallest_fit(claim, free.into_iter().filter(|volume| selector.matches(volume)))
}

/// Volumes with more access modes are left for the claims that need them.
fn smallest_fit(claim: &Object, volumes: impl Iterator<Item = Object>) -> Option<Object> {
    let fitting = volumes.filter(|volume| find_mismatch(volume, claim).is_none());
    fitting.min_by_key(|volume| (pv::spec::ACCESS_MODES.get(volume).len(), capacity_bytes(volume)))
}

fn take_named_volume(view: &dyn ClusterView, claim: &Object, name: &str, plan: &mut Plan) {
    let Some(volume) = view.get(VOLUMES, "", name) else { return };
    if is_reserved_for(&volume, claim) || is_retained_for(&volume, claim) {
        return bind(claim, &volume, plan);
    }
    if !pv::spec::claim_ref::NAME.get(&volume).is_empty() {
        let message = format!("volume {name:?} already bound to a different claim.");
        return warn(view, claim, "FailedBinding", message, plan);
    }
    let has_other_class = class_name(&volume).unwrap_or_default() != class_name(claim).unwrap_or_default();
    match find_mismatch(&volume, claim).or(has_other_class.then_some("has another storageClassName")) {
        None => bind(claim, &volume, plan),
        Some(mismatch) => {
            let message = format!("Cannot bind to requested volume {name:?}: it {mismatch}");
            warn(view, claim, "VolumeMismatch", message, plan);
        }
    }
}

/// Whether an undo has brought back the claim of a retained volume. One with the policy `Delete` may be losing its
/// data right now.
fn is_retained_for(volume: &Object, claim: &Object) -> bool {
    pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.is(volume, ReclaimPolicy::Retain)
        && !volume.is_terminating()
        && claim_key(volume) == ObjectKey::from_object(VOLUME_CLAIMS, claim)
        && claim.annotation(EARLIER_CLAIM) == Some(pv::spec::claim_ref::UID.get(volume))
}

/// Of two claims that choose the same volume, the second fails at the volume's write and never names it.
fn bind(claim: &Object, volume: &Object, plan: &mut Plan) {
    let named = pvc::spec::VOLUME_NAME.get(claim);
    assert!(named.is_empty() || named == volume.name(), "a claim never gets another volume");
    reserve(volume, claim, plan);
    let mut bound = claim.clone();
    if named.is_empty() {
        pvc::spec::VOLUME_NAME.set(&mut bound, volume.name());
        metadata::ANNOTATIONS.insert(&mut bound, BOUND_BY_CONTROLLER, "yes");
    }
    metadata::ANNOTATIONS.insert(&mut bound, BIND_COMPLETED, "yes");
    // A copy of this claim must not wait for data that has found its place.
    metadata::ANNOTATIONS.remove_key(&mut bound, EARLIER_CLAIM);
    plan.update(claim, bound);
}

fn reserve(volume: &Object, claim: &Object, plan: &mut Plan) {
    if pv::spec::claim_ref::UID.get(volume) == claim.uid() && is_reserved_for(volume, claim) {
        return;
    }
    let mut reserved = volume.clone();
    if pv::spec::claim_ref::NAME.get(volume).is_empty() {
        metadata::ANNOTATIONS.insert(&mut reserved, BOUND_BY_CONTROLLER, "yes");
    }
    if folder_node(volume).is_some() && is_retained_for(volume, claim) {
        // It would otherwise follow from the new claim.
        Lineage::from_volume(volume).set(&mut reserved);
    }
    pv::spec::CLAIM_REF.set(&mut reserved, claim_reference(claim));
    plan.update(volume, reserved);
}

/// The `claimRef` of a claim's volume.
pub(super) fn claim_reference(claim: &Object) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": claim.namespace(),
        "name": claim.name(), "uid": claim.uid()})
}

/// Reconciles a claim that has been bound.
fn follow_volume(
    view: &dyn ClusterView,
    claim: &Object,
    volume: Option<Object>,
    now: Timestamp,
    plan: &mut Plan,
) {
    let Some(volume) = volume else {
        let message = "Bound claim has lost its PersistentVolume. Data on the volume is lost!";
        return report_lost(claim, "ClaimLost", message, plan);
    };
    if !pv::spec::claim_ref::NAME.get(&volume).is_empty() && !is_reserved_for(&volume, claim) {
        let message = "Two claims are bound to the same volume, this one is bound incorrectly";
        return report_lost(claim, "ClaimMisbound", message, plan);
    }
    reserve(&volume, claim, plan);
    if is_replicated(&volume) && claim.annotation(SELECTED_NODE).is_some() {
        // An undo then asks all nodes. The volume can still change sides after the claim is gone.
        let mut unpinned = claim.clone();
        metadata::ANNOTATIONS.remove_key(&mut unpinned, SELECTED_NODE);
        plan.update(claim, unpinned);
    } else if count_moves(&volume) > 0
        && !is_replicated(&volume)
        && let Some(node) = folder_node(&volume)
        && claim.annotation(SELECTED_NODE) != Some(node)
    {
        // An undo looks there for the data.
        let mut moved = claim.clone();
        metadata::ANNOTATIONS.insert(&mut moved, SELECTED_NODE, node);
        plan.update(claim, moved);
    } else if folder_node(&volume).is_some()
        && pv::spec::claim_ref::UID.get(&volume) == claim.uid()
        && Lineage::from_claim(claim) != Lineage::from_volume(&volume)
    {
        // An undo has only the claim to read it from.
        let mut descended = claim.clone();
        Lineage::from_volume(&volume).set(&mut descended);
        plan.update(claim, descended);
    } else if pvc::status::PHASE.is(claim, ClaimPhase::Bound) {
        expansion::reconcile(view, claim, &volume, now, plan);
    } else if pv::status::PHASE.is(&volume, VolumePhase::Bound) {
        report_bound(claim, &volume, plan);
    }
}

fn report_bound(claim: &Object, volume: &Object, plan: &mut Plan) {
    let mut bound = claim.clone();
    pvc::status::PHASE.set(&mut bound, ClaimPhase::Bound);
    pv::spec::ACCESS_MODES.copy_to(volume, pvc::status::ACCESS_MODES, &mut bound);
    pv::spec::CAPACITY.copy_to(volume, pvc::status::CAPACITY, &mut bound);
    pv::spec::VOLUME_ATTRIBUTES_CLASS_NAME.copy_to(
        volume,
        pvc::status::CURRENT_VOLUME_ATTRIBUTES_CLASS_NAME,
        &mut bound,
    );
    plan.update_status(claim, bound);
}

fn report_lost(claim: &Object, reason: &str, message: &str, plan: &mut Plan) {
    if !pvc::status::PHASE.is(claim, ClaimPhase::Lost) {
        let mut lost = claim.clone();
        pvc::status::PHASE.set(&mut lost, ClaimPhase::Lost);
        pvc::status::ACCESS_MODES.remove(&mut lost);
        pvc::status::CAPACITY.remove(&mut lost);
        plan.update_status(claim, lost);
        plan.warn(COMPONENT, claim, reason, message.to_owned());
    }
}
