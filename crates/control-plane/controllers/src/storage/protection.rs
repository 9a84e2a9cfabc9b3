//! Keeps claims, volumes and VolumeAttributesClasses while they are in use, each by a finalizer.
//!
//! Admission gives new objects their finalizer. This controller removes it, and adds it to those of earlier releases.
//! A workload that sleeps keeps its claims as its pods would.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::kept_claim::{self, KEPT_FOR};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::pod::node_name;
use xebec_model::storage::{ATTRIBUTES_CLASS_PROTECTION, CLAIM_PROTECTION, VOLUME_PROTECTION};
use xebec_model::{VolumePhase, persistent_volume as pv};

use super::attach_detach::attachments;
use super::{attached_volume_key, claim_keys, object_keys, pods_of_claim, sleeping_users};
use crate::controller::{Controller, ObjectKey};
use crate::finalizers::{has_finalizer, with_finalizer, without_finalizer};
use crate::plan::Plan;
use crate::pods::is_force_deleted;
use crate::resources::{
    ATTRIBUTES_CLASSES, DEPLOYMENTS, PODS, STATEFUL_SETS, VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES,
};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

/// The controller of the three protection finalizers.
pub(crate) struct StorageProtection;

impl Controller for StorageProtection {
    fn name(&self) -> &'static str {
        "storage-protection"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            PODS => claim_keys(object).collect(),
            DEPLOYMENTS | STATEFUL_SETS => object_keys(
                VOLUME_CLAIMS,
                &view.linked(&StorageLink::TerminatingClaims(object.namespace().into())),
            ),
            VOLUME_ATTACHMENTS => attached_volume_key(object).into_iter().collect(),
            // All classes are checked, because the one that the object used before is not known. There are
            // few.
            VOLUME_CLAIMS | VOLUMES | ATTRIBUTES_CLASSES => {
                let classes = view.object_keys(ATTRIBUTES_CLASSES).into_iter();
                classes.chain([ObjectKey::from_object(resource, object)]).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(object) = view.get(&key.resource, &key.namespace, &key.name) else { return plan };
        let finalizer = match key.resource.as_str() {
            VOLUME_CLAIMS => CLAIM_PROTECTION,
            VOLUMES => VOLUME_PROTECTION,
            _ => ATTRIBUTES_CLASS_PROTECTION,
        };
        match (object.is_terminating(), has_finalizer(&object, finalizer)) {
            (false, false) => plan.update(&object, with_finalizer(&object, finalizer)),
            (true, true) if key.resource == VOLUME_CLAIMS => keep_or_release_claim(view, &object, &mut plan),
            (true, true) if !is_used(view, &key.resource, &object) => {
                plan.update(&object, without_finalizer(&object, finalizer));
            }
            _ => {}
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [VOLUME_CLAIMS, VOLUMES, ATTRIBUTES_CLASSES].map(|resource| view.object_keys(resource)).concat()
    }
}

fn keep_or_release_claim(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) {
    let mut new = claim.clone();
    if let Some(workload) = sleeping_users::find(view, claim) {
        ANNOTATIONS.insert(&mut new, KEPT_FOR, kept_claim::note(&workload));
    } else if claim.annotation(KEPT_FOR).is_some() {
        // In a write of its own, so that the scheduler places no further pod before the claim goes.
        ANNOTATIONS.remove_key(&mut new, KEPT_FOR);
    } else if !is_claim_used(view, claim) {
        new = without_finalizer(claim, CLAIM_PROTECTION);
    }
    plan.update(claim, new);
}

fn is_used(view: &dyn ClusterView, resource: &str, object: &Object) -> bool {
    match resource {
        VOLUMES => is_volume_used(view, object),
        _ => !view.linked(&StorageLink::UsersOfAttributesClass(object.name().into())).is_empty(),
    }
}

/// The scheduler places no pod whose claim terminates. A pod that only finalizers hold may be waiting for
/// the claim itself, as its owner.
fn is_claim_used(view: &dyn ClusterView, claim: &Object) -> bool {
    pods_of_claim(view, claim).iter().any(|pod| node_name(pod).is_some() && !is_force_deleted(pod))
}

/// The phase lags behind a new binding, so a reference to a claim counts until the volume is released.
fn is_volume_used(view: &dyn ClusterView, volume: &Object) -> bool {
    let is_bound = match pv::status::PHASE.find(volume) {
        Some(VolumePhase::Released | VolumePhase::Failed) => false,
        _ => !pv::spec::claim_ref::UID.get(volume).is_empty(),
    };
    is_bound || !attachments(view, volume).is_empty()
}
