//! The claims of one pod. The name of a generated claim follows from the pod's uid, so an interrupted
//! plan creates no second one.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::pod::{DeviceClaimEntry, FAILED_CLAIM_CREATION, device_claims, node_name};
use xebec_model::{
    pod, resource_claim, resource_claim_consumer_reference as consumer, resource_claim_template,
};

use crate::controller::ObjectKey;
use crate::hash::{Fnv, suffix};
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{RESOURCE_CLAIM_TEMPLATES, RESOURCE_CLAIMS};
use crate::view::ClusterView;

const COMPONENT: &str = "resource_claim";
/// On a generated claim: its entry in the pod's `spec.resourceClaims`.
const POD_CLAIM_NAME: &str = "resource.kubernetes.io/pod-claim-name";
/// No index leads from a template or a shared claim to the pods that wait for it, so they look again.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const MAX_STEM_CHARS: usize = 57;

pub(super) fn provide(view: &dyn ClusterView, key: &ObjectKey, pod: &Object, plan: &mut Plan) {
    if let Some(error) = view.last_rejection(key) {
        plan.warn(COMPONENT, pod, FAILED_CLAIM_CREATION, error);
    }
    let mut new = pod.clone();
    for entry in device_claims(pod) {
        if plan.is_cut_off() {
            return;
        }
        let name = entry.claim.map_or_else(|| generated_name(pod, entry.name), str::to_owned);
        let exists = match view.get(RESOURCE_CLAIMS, pod.namespace(), &name) {
            Some(claim) => {
                reserve_if_bound(pod, &claim, plan);
                true
            }
            None => create(view, pod, &entry, &name, plan),
        };
        if exists && entry.claim.is_none() {
            pod::status::RESOURCE_CLAIM_STATUSES
                .push(&mut new, json!({"name": entry.name, "resourceClaimName": name}));
        }
    }
    plan.update_status(pod, new);
}

pub(crate) fn generated_name(pod: &Object, entry: &str) -> String {
    let mut hash = Fnv::default();
    hash.write(pod.uid().as_bytes());
    hash.write(entry.as_bytes());
    let stem: String = format!("{}-{entry}", pod.name()).chars().take(MAX_STEM_CHARS).collect();
    format!("{}-{}", stem.trim_end_matches('.'), suffix(hash.finish(), 5))
}

/// Returns whether the claim is created.
fn create(
    view: &dyn ClusterView,
    pod: &Object,
    entry: &DeviceClaimEntry<'_>,
    name: &str,
    plan: &mut Plan,
) -> bool {
    let Some(template_name) = entry.template else { return false };
    let Some(template) = view.get(RESOURCE_CLAIM_TEMPLATES, pod.namespace(), template_name) else {
        let message =
            format!("PodResourceClaim {}: resource claim template \"{template_name}\" not found", entry.name);
        plan.warn_once(view, COMPONENT, pod, FAILED_CLAIM_CREATION, message);
        plan.requeue(RETRY_INTERVAL);
        return false;
    };
    let mut claim = Object::default();
    resource_claim_template::spec::metadata::LABELS.copy_to(&template, metadata::LABELS, &mut claim);
    resource_claim_template::spec::metadata::ANNOTATIONS.copy_to(
        &template,
        metadata::ANNOTATIONS,
        &mut claim,
    );
    resource_claim_template::spec::SPEC.copy_to(&template, resource_claim::SPEC, &mut claim);
    metadata::ANNOTATIONS.insert(&mut claim, POD_CLAIM_NAME, entry.name);
    set_dependent_metadata(&mut claim, "resource.k8s.io/v1", "ResourceClaim", name, pod);
    plan.create(claim);
    true
}

/// A pod with `spec.nodeName` passes no scheduler. It may still share a claim that is allocated.
fn reserve_if_bound(pod: &Object, claim: &Object, plan: &mut Plan) {
    let mut consumers = resource_claim::status::RESERVED_FOR.get(claim);
    if node_name(pod).is_none() || consumers.any(|it| consumer::UID.get(it) == pod.uid()) {
        return;
    }
    if resource_claim::status::ALLOCATION.find(claim).is_none() || claim.is_terminating() {
        return plan.requeue(RETRY_INTERVAL);
    }
    let mut new = claim.clone();
    resource_claim::status::RESERVED_FOR
        .push(&mut new, json!({"resource": "pods", "name": pod.name(), "uid": pod.uid()}));
    plan.update_status(claim, new);
}
