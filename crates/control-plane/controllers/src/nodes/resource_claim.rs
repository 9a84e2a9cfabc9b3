//! ResourceClaims: creates those that pods ask for by template, and frees the devices of pods that are
//! done. The scheduler allocates.
//!
//! A device is freed only when its pod has ended or is gone, never while it terminates.

mod generated_claims;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::pod::{device_claims, node_name};
use xebec_model::well_known::DEVICE_CLAIM_FINALIZER;
use xebec_model::{
    ResourceClaimConsumerReference, pod, resource_claim, resource_claim_consumer_reference as consumer,
};

pub(crate) use self::generated_claims::generated_name;
use crate::controller::{Controller, ObjectKey};
use crate::finalizers::{has_finalizer, without_finalizer};
use crate::object_link::ObjectLink;
use crate::owner::controller_name;
use crate::plan::Plan;
use crate::resources::{PODS, RESOURCE_CLAIMS};
use crate::view::ClusterView;

/// The ResourceClaim controller.
pub(crate) struct ResourceClaim;

impl Controller for ResourceClaim {
    fn name(&self) -> &'static str {
        "resource-claim"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let key = |resource, name: &str| ObjectKey::new(resource, object.namespace(), name);
        match resource {
            PODS if device_claims(object).next().is_some() => {
                let claims = device_claims(object).filter_map(|entry| entry.claim);
                claims.map(|name| key(RESOURCE_CLAIMS, name)).chain([key(PODS, object.name())]).collect()
            }
            RESOURCE_CLAIMS => {
                let pod = controller_name(object, "Pod").map(|name| key(PODS, name));
                pod.into_iter().chain([key(RESOURCE_CLAIMS, object.name())]).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        match view.get(&key.resource, &key.namespace, &key.name) {
            Some(claim) if key.resource == RESOURCE_CLAIMS => release(view, &claim, &mut plan),
            Some(pod) if !pod.is_terminating() && !pod::is_terminal(&pod) => {
                generated_claims::provide(view, key, &pod, &mut plan);
            }
            _ => {}
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let pods = view.related(&ObjectLink::PodsWithOwnClaims).into_iter().map(|pod| (PODS, pod));
        let objects = view.scan(RESOURCE_CLAIMS, None).map(|claim| (RESOURCE_CLAIMS, claim)).chain(pods);
        objects.flat_map(|(resource, object)| self.keys(view, resource, &object)).collect()
    }
}

/// Takes the next step of freeing a claim. Each write wakes the claim again.
fn release(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) {
    let reserved = resource_claim::status::RESERVED_FOR.get(claim);
    let remaining: Vec<_> = reserved.clone().filter(|it| is_in_use_by(view, claim, it)).collect();
    let is_from_scheduler = has_finalizer(claim, DEVICE_CLAIM_FINALIZER);
    let mut new = claim.clone();
    // A claim without the finalizer was not allocated by the scheduler, so its allocation stays.
    if remaining.is_empty() && is_from_scheduler && (!reserved.is_empty() || claim.is_terminating()) {
        resource_claim::status::ALLOCATION.remove(&mut new);
        resource_claim::status::DEVICES.remove(&mut new);
    }
    let is_unused = remaining.is_empty();
    resource_claim::status::RESERVED_FOR.set_or_omit(&mut new, remaining);
    plan.update_status(claim, new.clone());
    if !plan.actions.is_empty() || !is_unused {
        return;
    }
    if claim.is_terminating() {
        plan.update(claim, without_finalizer(&new, DEVICE_CLAIM_FINALIZER));
    } else if let Some((name, uid)) = controller_name(claim, "Pod").zip(claim.controller_uid())
        && !may_still_run(view, claim.namespace(), name, uid)
    {
        plan.delete(RESOURCE_CLAIMS, claim);
    }
}

/// Consumers other than pods remove their reservations themselves.
fn is_in_use_by(view: &dyn ClusterView, claim: &Object, consumer: &ResourceClaimConsumerReference) -> bool {
    let is_pod = consumer::API_GROUP.get(consumer).is_empty() && consumer::RESOURCE.get(consumer) == PODS;
    let name = consumer::NAME.get(consumer);
    let uid = consumer::UID.get(consumer);
    !is_pod || may_still_run(view, claim.namespace(), name, uid)
}

fn may_still_run(view: &dyn ClusterView, namespace: &str, name: &str, uid: &str) -> bool {
    let pod = view.get(PODS, namespace, name).filter(|pod| pod.uid() == uid && !pod::is_terminal(pod));
    pod.is_some_and(|pod| !pod.is_terminating() || node_name(&pod).is_some())
}

#[cfg(test)]
mod tests;
