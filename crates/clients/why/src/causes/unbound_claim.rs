//! Explains what keeps a claim from getting a volume, and a pod that waits for such a claim.

use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::status::PHASE as VOLUME_PHASE;
use xebec_model::persistent_volume_claim::{spec, status};
use xebec_model::storage::{NO_PROVISIONER, SELECTED_NODE, claim_names, class_name};
use xebec_model::{ClaimPhase, VolumeBindingMode, VolumePhase, event, storage_class};
use xebec_volume_records::local_disk::{LOCAL_DISK_CLASS, LOCAL_DISK_PROVISIONER};
use xebec_volume_records::local_path::{LOCAL_PATH_CLASS, LOCAL_PATH_PROVISIONER, RANCHER_PROVISIONER};
use xebec_volume_records::replicated::{REPLICATED_CLASS, REPLICATED_PROVISIONER};
use xebec_volume_rules::binding::find_mismatch;
use xebec_volume_rules::unmet_demand::find_unmet_demand;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::similar::similar_name;
use crate::wording::{inline_message, kind_and_name, list};

const MAX_LISTED_VOLUMES: usize = 3;

/// A clause with the cause, and a sentence with the fix.
struct BindingObstacle {
    cause: String,
    fix: String,
}

/// Explains a pod with a claim that needs someone's help.
pub(crate) fn explain_pod(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    let mut claims =
        claim_names(pod).filter_map(|name| facts.find("PersistentVolumeClaim", pod.namespace(), &name));
    let (claim, obstacle) = claims.find_map(|claim| Some((claim, find_obstacle(facts, claim)?)))?;
    let waiting = Explanation::unhealthy(pod, "is waiting for its volume.").caused_by(obstacle);
    Some(waiting.reason_if_some(describe_template(facts, pod, claim)))
}

/// Deleting a StatefulSet's claim does not help, because the template creates it again with the same defect.
fn describe_template(facts: &ClusterFacts, pod: &Object, claim: &Object) -> Option<String> {
    let set = facts.objects("StatefulSet").find(|set| pod.controller_uid() == Some(set.uid()))?;
    let is_pending = status::PHASE.is(claim, ClaimPhase::Pending);
    (is_pending && claim.name().ends_with(&format!("-{}", pod.name()))).then(|| {
        let set = kind_and_name(set);
        format!("Claim templates cannot change, so a different claim needs {set} to be created again too.")
    })
}

/// `None` if the claim is bound, or only waits until one of its pods has a node.
pub(crate) fn find_obstacle(facts: &ClusterFacts, claim: &Object) -> Option<Explanation> {
    let volume = spec::VOLUME_NAME.get(claim);
    let (state, BindingObstacle { cause, fix }) = match status::PHASE.find(claim) {
        Some(ClaimPhase::Bound) => return None,
        Some(ClaimPhase::Lost) => ("lost", lost_volume(volume)),
        _ if volume.is_empty() => ("pending", class_obstacle(facts, claim)?),
        _ => ("pending", named_volume_obstacle(facts, claim, volume)),
    };
    Some(Explanation::unhealthy(claim, format!("is {state} because {cause}.")).fix(fix))
}

fn lost_volume(volume: &str) -> BindingObstacle {
    BindingObstacle {
        cause: format!("its volume {volume} was deleted or given to another claim"),
        fix: format!(
            "Create the PersistentVolume {volume} again for the same data, or delete the claim to start afresh."
        ),
    }
}

fn named_volume_obstacle(facts: &ClusterFacts, claim: &Object, name: &str) -> BindingObstacle {
    let problem = match facts.find("PersistentVolume", "", name) {
        None if facts.has_kind("PersistentVolume") => "does not exist",
        None => "is not bound to it",
        Some(volume) => find_volume_problem(volume, claim).unwrap_or("is not bound to it yet"),
    };
    BindingObstacle {
        cause: format!("the volume {name} that it names {problem}"),
        fix: "Create or correct that volume, or create the claim again without spec.volumeName.".to_owned(),
    }
}

fn find_volume_problem(volume: &Object, claim: &Object) -> Option<&'static str> {
    let holder = [claim_ref::NAMESPACE, claim_ref::NAME].map(|field| field.get(volume));
    if matches!(VOLUME_PHASE.find(volume), Some(VolumePhase::Released | VolumePhase::Failed)) {
        Some("still has the spec.claimRef of a deleted claim")
    } else if holder != ["", ""] && holder != [claim.namespace(), claim.name()] {
        Some("belongs to another claim")
    } else if !has_same_class(volume, claim) {
        Some("has another storageClassName")
    } else {
        find_mismatch(volume, claim)
    }
}

fn has_same_class(volume: &Object, claim: &Object) -> bool {
    class_name(volume).unwrap_or_default() == class_name(claim).unwrap_or_default()
}

fn class_obstacle(facts: &ClusterFacts, claim: &Object) -> Option<BindingObstacle> {
    let name = class_name(claim).unwrap_or_default();
    if name.is_empty() {
        return no_fitting_volume(facts, claim, "it has no StorageClass");
    }
    let Some(class) = facts.find("StorageClass", "", name) else {
        // Volumes made by hand may share a class name that has no object, such as `manual`.
        return if facts.objects("PersistentVolume").any(|volume| has_same_class(volume, claim)) {
            no_fitting_volume(facts, claim, &format!("its class {name} has no provisioner"))
        } else if facts.has_kind("StorageClass") {
            Some(missing_class(facts, name))
        } else {
            last_warning(facts, claim)
        };
    };
    let waits_for_pod = storage_class::VOLUME_BINDING_MODE.is(class, VolumeBindingMode::WaitForFirstConsumer)
        && claim.annotation(SELECTED_NODE).is_none();
    match storage_class::PROVISIONER.get(class) {
        NO_PROVISIONER => no_fitting_volume(facts, claim, &format!("its class {name} creates no volumes")),
        LOCAL_PATH_PROVISIONER | LOCAL_DISK_PROVISIONER | REPLICATED_PROVISIONER => {
            match find_unmet_demand(claim, class) {
                Some(demand) => Some(BindingObstacle {
                    cause: demand.cause,
                    fix: format!("To get a volume, {}.", demand.fix),
                }),
                None => last_warning(facts, claim),
            }
        }
        // The built-in provisioner may stand in for it, and refuses a claim before it has a pod.
        RANCHER_PROVISIONER if waits_for_pod => last_warning(facts, claim),
        _ if waits_for_pod => None,
        provisioner => last_warning(facts, claim).or_else(|| {
            Some(BindingObstacle {
                cause: format!("the provisioner {provisioner} of its class {name} has not created a volume"),
                fix: format!(
                    "Check that this driver is installed and running, or use the class {LOCAL_PATH_CLASS}."
                ),
            })
        }),
    }
}

fn missing_class(facts: &ClusterFacts, name: &str) -> BindingObstacle {
    if [LOCAL_PATH_CLASS, LOCAL_DISK_CLASS, REPLICATED_CLASS].contains(&name) {
        let fix = "Remove local-path from cluster.disable, or create the claim again with another class.";
        return BindingObstacle {
            cause: format!("its StorageClass {name} is switched off"),
            fix: fix.to_owned(),
        };
    }
    let other =
        similar_name(name, facts.objects("StorageClass").map(Object::name)).unwrap_or(LOCAL_PATH_CLASS);
    BindingObstacle {
        cause: format!("its StorageClass {name} does not exist"),
        fix: format!("Create that class, or create the claim again with storageClassName: {other}."),
    }
}

fn last_warning(facts: &ClusterFacts, claim: &Object) -> Option<BindingObstacle> {
    let message = inline_message(event::MESSAGE.get(facts.latest_warning(claim)?));
    Some(BindingObstacle {
        cause: format!("its last attempt failed: {message}"),
        fix: "Correct that, and the claim is tried again.".to_owned(),
    })
}

/// `None` if a volume fits, so that the claim is about to be bound or waits for a pod.
fn no_fitting_volume(facts: &ClusterFacts, claim: &Object, opening: &str) -> Option<BindingObstacle> {
    let selector = spec::SELECTOR.get(claim).parse();
    let mut problems = Vec::new();
    let unused =
        facts.objects("PersistentVolume").filter(|volume| !VOLUME_PHASE.is(volume, VolumePhase::Bound));
    for volume in unused.filter(|volume| has_same_class(volume, claim)) {
        let unselected = (!selector.matches(volume)).then_some("does not match the selector");
        problems.push(format!("{} {}", volume.name(), find_volume_problem(volume, claim).or(unselected)?));
    }
    let bound =
        facts.objects("PersistentVolume").filter(|volume| VOLUME_PHASE.is(volume, VolumePhase::Bound));
    let taken = bound
        .filter(|it| has_same_class(it, claim) && selector.matches(it) && find_mismatch(it, claim).is_none());
    problems.extend(taken.map(|volume| {
        let [namespace, name] = [claim_ref::NAMESPACE, claim_ref::NAME].map(|field| field.get(volume));
        format!("{} would, but the claim {namespace}/{name} has taken it", volume.name())
    }));
    problems.truncate(MAX_LISTED_VOLUMES);
    let details = if problems.is_empty() { String::new() } else { format!(" ({})", list(&problems)) };
    Some(BindingObstacle {
        cause: format!("{opening} and no PersistentVolume fits{details}"),
        fix: format!(
            "Create a volume that fits, or create the claim again with storageClassName: {LOCAL_PATH_CLASS}."
        ),
    })
}
