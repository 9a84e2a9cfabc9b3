//! Explains how claims and volumes keep a pending pod from nodes.

use xebec_apimachinery::object::Object;
use xebec_model::storage::claim_names;
use xebec_model::{condition, pod};
use xebec_scheduler::{ClaimProblem, FilterFailure, VolumeConflict};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::kinds::workload;
use crate::wording::uncapitalized;

const CLAIM: &str = "PersistentVolumeClaim";

/// Whether the user may read enough to check the pod's volumes.
pub(crate) fn has_facts(facts: &ClusterFacts, pod: &Object) -> bool {
    !has_claims(pod) || [CLAIM, "PersistentVolume", "StorageClass"].iter().all(|kind| facts.has_kind(kind))
}

/// Whether a node fails because one of the pod's volumes is elsewhere.
pub(crate) fn is_out_of_reach(failure: &FilterFailure) -> bool {
    matches!(failure, FilterFailure::Volume(VolumeConflict::NodeAffinity(_) | VolumeConflict::Zone(_)))
}

/// Explains a pod for which the scheduler has chosen a node, and that waits until its claims are bound.
/// A pod that preempts others has a nominated node too, but it also has the condition `PodScheduled`.
pub(crate) fn explain_reserved(pod: &Object, opening: &str) -> Option<Explanation> {
    let node = pod::status::NOMINATED_NODE_NAME.get(pod);
    (!node.is_empty() && has_claims(pod) && condition::find(pod, "PodScheduled").is_none()).then(|| {
        let summary = format!("{opening}it goes to node {node} as soon as its claims are bound.");
        Explanation::unhealthy(pod, summary).fix(workload::RETRY_SHORTLY)
    })
}

/// Explains a conflict that keeps the pod from every node.
pub(crate) fn explain(pod: &Object, conflict: &VolumeConflict, opening: &str) -> Explanation {
    let (summary, fix) = describe(conflict, "any node");
    Explanation::unhealthy(pod, format!("{opening}{}", uncapitalized(&summary))).fix(fix)
}

fn has_claims(pod: &Object) -> bool {
    claim_names(pod).next().is_some()
}

/// A sentence about a conflict on some nodes, and its fix.
pub(crate) fn describe(conflict: &VolumeConflict, nodes: &str) -> (String, &'static str) {
    match conflict {
        VolumeConflict::Unusable(claim, problem) => {
            let (state, fix) = describe_problem(problem);
            (format!("Its {CLAIM} {claim} {state}."), fix)
        }
        VolumeConflict::InUse(claim) => (
            format!("Another pod uses its claim {claim}, which is ReadWriteOncePod."),
            "Delete the other pod, or give this one its own claim.",
        ),
        VolumeConflict::DriverMissing(driver) => (
            format!("The CSI driver {driver} of its volume is not installed on {nodes}."),
            "Check that the driver's node pods are running.",
        ),
        VolumeConflict::TooManyVolumes(driver) => (
            format!("The CSI driver {driver} can attach no more volumes to {nodes}."),
            "Delete other pods with such volumes, or add a node.",
        ),
        VolumeConflict::VolumeMissing(claim) => (
            format!("The PersistentVolume of its claim {claim} does not exist."),
            "Create the volume again, or give the pod another claim.",
        ),
        VolumeConflict::NodeAffinity(claim) => (
            format!("The volume of its claim {claim} cannot be reached from {nodes}."),
            "Bring back a node that the volume's nodeAffinity allows, or give the pod another claim.",
        ),
        VolumeConflict::Zone(claim) => (
            format!("The volume of its claim {claim} is in another zone than {nodes}."),
            "Add a node in the volume's zone, or give the pod another claim.",
        ),
        VolumeConflict::NoVolume(claim) => (
            format!("No free volume on {nodes} suits its claim {claim}, and none can be provisioned there."),
            "Create a PersistentVolume for it, or use a StorageClass that provisions volumes on these nodes.",
        ),
        VolumeConflict::NoLocalDisks(claim) => (
            format!("Its claim {claim} needs a local disk, which cannot be made on {nodes}."),
            "Install e2fsprogs and util-linux there, and load the kernel's module loop.",
        ),
        VolumeConflict::NoReplication { claim, cure } => (
            format!("Its claim {claim} is replicated, which needs a change on {nodes}: {cure}."),
            "Do that on two nodes.",
        ),
        VolumeConflict::NoCapacity(claim) => (
            format!("The storage of {nodes} has too little capacity left for its claim {claim}."),
            "Request less storage, or delete unneeded claims.",
        ),
    }
}

fn describe_problem(problem: &ClaimProblem) -> (&'static str, &'static str) {
    match problem {
        ClaimProblem::Missing => {
            ("does not exist", "Create the claim, or correct claimName in the pod's manifest.")
        }
        ClaimProblem::NotCreated => (
            "has not been created from its ephemeral volume yet",
            "If this lasts, look for a refusal in the pod's events.",
        ),
        ClaimProblem::NotOwned { .. } => (
            "has the name of its ephemeral volume, but was not created for it",
            "Delete that claim, or rename the pod or the volume.",
        ),
        ClaimProblem::Moving => (
            "is moving to another node",
            "Wait until its earlier pods have ended and the rest is copied, or use `xctl volume move --cancel`.",
        ),
        ClaimProblem::Terminating => ("is being deleted", "Wait until it is gone, then create it again."),
        ClaimProblem::Lost(_) => {
            ("has lost its volume", "Create the volume again, or give the pod another claim.")
        }
        ClaimProblem::Unbound => ("has no volume", "Create a PersistentVolume for it."),
    }
}
