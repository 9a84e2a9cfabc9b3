//! The claims of a StatefulSet's pods, named `TEMPLATE-POD`.
//!
//! The controller deletes no claim. The retention policy chooses an owner, and the garbage collector
//! deletes the claim after that owner.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_messages::kept_claim;
use xebec_model::object::metadata;
use xebec_model::ordinals::split_ordinal;
use xebec_model::stateful_set::spec;
use xebec_model::{
    ClaimRetention, PersistentVolumeClaimTemplate, Volume, persistent_volume_claim as pvc,
    persistent_volume_claim_template as claim_template, pod, volume, workload,
};

use super::members::SetMembers;
use crate::owner::{controller_name, with_owner, without_owner};
use crate::plan::Plan;
use crate::resources::VOLUME_CLAIMS;
use crate::view::ClusterView;

fn claim_name(template: &PersistentVolumeClaimTemplate, pod: &Object) -> String {
    format!("{}-{}", claim_template::metadata::NAME.get(template), pod.name())
}

/// The names of all sets that a claim could be named after.
pub(super) fn possible_sets(claim: &Object) -> impl Iterator<Item = &str> {
    let stem = split_ordinal(claim.name()).map_or("", |(stem, _)| stem);
    stem.match_indices('-').map(move |(position, _)| &stem[position + 1..])
}

/// The ordinal of a claim, if it is named after a template of this set.
pub(crate) fn ordinal(set: &Object, claim: &Object) -> Option<i64> {
    let (stem, ordinal) = split_ordinal(claim.name())?;
    let name = stem.strip_suffix(set.name())?.strip_suffix('-')?;
    spec::VOLUME_CLAIM_TEMPLATES
        .get(set)
        .any(|template| claim_template::metadata::NAME.get(template) == name)
        .then_some(ordinal)
}

/// Gives the pod a volume for each template. It replaces a volume of the same name.
pub(super) fn add_volumes(set: &Object, pod: &mut Object) {
    let mut names = BTreeSet::new();
    let templates = spec::VOLUME_CLAIM_TEMPLATES
        .get(set)
        .filter(|template| names.insert(claim_template::metadata::NAME.get(template)));
    let volume = |template: &PersistentVolumeClaimTemplate| {
        let source = json!({"claimName": claim_name(template, pod)});
        json!({"name": claim_template::metadata::NAME.get(template), "persistentVolumeClaim": source}).into()
    };
    let mut volumes: Vec<Volume> = templates.map(volume).collect();
    let others = pod::spec::VOLUMES.get(pod).filter(|volume| !names.contains(volume::NAME.get(volume)));
    volumes.extend(others.cloned());
    pod::spec::VOLUMES.set_or_omit(pod, volumes);
}

fn find(view: &dyn ClusterView, template: &PersistentVolumeClaimTemplate, pod: &Object) -> Option<Object> {
    view.get(VOLUME_CLAIMS, pod.namespace(), &claim_name(template, pod))
}

fn stored(view: &dyn ClusterView, set: &Object, pod: &Object) -> impl Iterator<Item = Object> {
    spec::VOLUME_CLAIM_TEMPLATES.get(set).filter_map(move |template| find(view, template, pod))
}

/// Builds the claims that the pod lacks.
pub(super) fn missing(view: &dyn ClusterView, set: &Object, pod: &Object) -> impl Iterator<Item = Object> {
    let templates =
        spec::VOLUME_CLAIM_TEMPLATES.get(set).filter(move |template| find(view, template, pod).is_none());
    templates.map(move |template| new_claim(set, template, pod))
}

fn new_claim(set: &Object, template: &PersistentVolumeClaimTemplate, pod: &Object) -> Object {
    let mut claim = crate::ensure::object(json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": set.namespace(), "name": claim_name(template, pod)},
    }));
    claim_template::metadata::LABELS.copy_to(template, metadata::LABELS, &mut claim);
    claim_template::metadata::ANNOTATIONS.copy_to(template, metadata::ANNOTATIONS, &mut claim);
    claim_template::metadata::FINALIZERS.copy_to(template, metadata::FINALIZERS, &mut claim);
    claim_template::SPEC.copy_to(template, pvc::SPEC, &mut claim);
    for (key, value) in workload::spec::selector::MATCH_LABELS.get(set) {
        metadata::LABELS.insert(&mut claim, key, value);
    }
    if owns_claims(set) { with_owner(claim, set) } else { claim }
}

/// A claim that this new pod would lose: it is terminating, or belongs to an earlier pod or set.
pub(super) fn find_expiring(view: &dyn ClusterView, set: &Object, pod: &Object) -> Option<Object> {
    stored(view, set, pod).find(|claim| {
        let is_from_namesake = |owner: &Object| {
            controller_name(claim, owner.kind()) == Some(owner.name())
                && claim.controller_uid() != Some(owner.uid())
        };
        kept_claim::is_closed(claim) || is_from_namesake(pod) || is_from_namesake(set)
    })
}

fn owns_claims(set: &Object) -> bool {
    spec::persistent_volume_claim_retention_policy::WHEN_DELETED.is(set, ClaimRetention::Delete)
}

/// Gives each claim the owner that the retention policy asks for, unless it has a foreign controller.
pub(super) fn apply_retention(view: &dyn ClusterView, members: &SetMembers<'_>, plan: &mut Plan) {
    let set = members.set;
    let deletes_surplus =
        spec::persistent_volume_claim_retention_policy::WHEN_SCALED.is(set, ClaimRetention::Delete);
    for (ordinal, pod) in &members.pods {
        let ends_with_pod = deletes_surplus && !members.desired.contains(ordinal);
        let owner = if ends_with_pod { Some(pod) } else { owns_claims(set).then_some(set) };
        for claim in stored(view, set, pod) {
            let free = without_owner(without_owner(claim.clone(), set.uid()), pod.uid());
            match owner {
                Some(owner) if free.controller_uid().is_none() => {
                    plan.update(&claim, with_owner(free, owner))
                }
                _ => plan.update(&claim, free),
            }
        }
    }
    if !owns_claims(set) {
        release_unused(view, members, plan);
    }
}

/// A change to `Retain` also saves the claims that have no pod now.
fn release_unused(view: &dyn ClusterView, members: &SetMembers<'_>, plan: &mut Plan) {
    let set = members.set;
    for claim in view.candidate_dependents(VOLUME_CLAIMS, set.namespace(), set.uid(), None) {
        if ordinal(set, &claim).is_some_and(|ordinal| !members.pods.contains_key(&ordinal)) {
            plan.update(&claim, without_owner(claim.clone(), set.uid()));
        }
    }
}
