//! Creates the claim `POD-VOLUME` for each ephemeral volume of a pod. The pod owns it, so the garbage
//! collector deletes it with the pod.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::pod::is_active;
use xebec_model::storage::claim_name;
use xebec_model::{
    PersistentVolumeClaimTemplate, persistent_volume_claim as pvc,
    persistent_volume_claim_template as claim_template, pod, volume,
};

use super::pods_of_claim;
use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{PODS, VOLUME_CLAIMS};
use crate::view::ClusterView;

const COMPONENT: &str = "ephemeral-volume-controller";

/// The controller of generic ephemeral volumes.
pub(crate) struct EphemeralClaims;

impl Controller for EphemeralClaims {
    fn name(&self) -> &'static str {
        "ephemeral-volume"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            PODS if has_claim_templates(object) => vec![ObjectKey::from_object(PODS, object)],
            VOLUME_CLAIMS => pod_keys(pods_of_claim(view, object)),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(pod) = view.get(PODS, &key.namespace, &key.name).filter(is_active) else { return plan };
        let mut missing = Vec::new();
        for (name, template) in templates(&pod) {
            match view.get(VOLUME_CLAIMS, pod.namespace(), &name) {
                None => missing.push(new_claim(&pod, &name, template)),
                Some(claim) if claim.controller_uid() == Some(pod.uid()) => {}
                Some(_) => {
                    let message = format!(
                        "the claim {name} was not created for this pod: delete it, or rename the volume"
                    );
                    plan.warn_once(view, COMPONENT, &pod, "FailedBinding", message);
                }
            }
        }
        if let Some(refusal) = view.last_rejection(key)
            && !missing.is_empty()
        {
            plan.warn_once(view, COMPONENT, &pod, "FailedBinding", refusal);
        }
        missing.into_iter().for_each(|claim| plan.create(claim));
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        pod_keys(view.related(&ObjectLink::PodsWithOwnClaims))
    }
}

fn pod_keys(pods: impl IntoIterator<Item = Object>) -> Vec<ObjectKey> {
    pods.into_iter().filter(has_claim_templates).map(|pod| ObjectKey::from_object(PODS, &pod)).collect()
}

pub(crate) fn has_claim_templates(pod: &Object) -> bool {
    templates(pod).next().is_some()
}

/// The name and template of each claim that a pod brings.
fn templates(pod: &Object) -> impl Iterator<Item = (String, &PersistentVolumeClaimTemplate)> {
    pod::spec::VOLUMES.get(pod).filter_map(|volume| {
        let template = volume::ephemeral::VOLUME_CLAIM_TEMPLATE.find(volume)?;
        Some((claim_name(pod, volume)?, template))
    })
}

fn new_claim(pod: &Object, name: &str, template: &PersistentVolumeClaimTemplate) -> Object {
    let mut claim = Object::default();
    set_dependent_metadata(&mut claim, "v1", "PersistentVolumeClaim", name, pod);
    claim_template::metadata::LABELS.copy_to(template, metadata::LABELS, &mut claim);
    claim_template::metadata::ANNOTATIONS.copy_to(template, metadata::ANNOTATIONS, &mut claim);
    claim_template::SPEC.copy_to(template, pvc::SPEC, &mut claim);
    claim
}
