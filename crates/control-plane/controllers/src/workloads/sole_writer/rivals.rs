//! Which pods must not run at once.
//!
//! The rule holds for a Deployment, ReplicaSet, ReplicationController or Job that asks for one pod. Its pods exclude each
//! other if they write the same claim and that lacks `ReadWriteMany`, or if the strategy is `Recreate`. Several replicas,
//! other workloads and a written `maxUnavailable: 0` share a claim on purpose.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::{STARTS_AFTER, is_held_back};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::{AccessMode, job, persistent_volume_claim as pvc, pod};
use xebec_traffic::Workload;

use crate::nodes::taint_eviction::patience::is_given_up;
use crate::owner::{controller_name, find_owner};
use crate::resources::{DEPLOYMENTS, NODES, VOLUME_CLAIMS};
use crate::storage::storage_link::StorageLink;
use crate::storage::written_volumes::written_claims;
use crate::view::ClusterView;
use crate::workloads::deployment::{asks_for_overlap, uses_recreate};
use crate::workloads::replicas;

/// A controller of pods that the rule holds for.
pub(super) struct SoleWriter<'a> {
    owner: &'a Object,
    deployment: Option<Object>,
    /// Those that its pods write, and must not share.
    claims: Vec<String>,
}

impl<'a> SoleWriter<'a> {
    pub(super) fn find(view: &dyn ClusterView, owner: &'a Object) -> Option<Self> {
        let size = match owner.kind() {
            "Job" => job::spec::PARALLELISM.find(owner).unwrap_or(1),
            "ReplicaSet" | "ReplicationController" => replicas(owner),
            _ => return None,
        };
        if size > 1 {
            return None;
        }
        let namespace = owner.namespace();
        let deployment =
            controller_name(owner, "Deployment").and_then(|name| view.get(DEPLOYMENTS, namespace, name));
        if deployment.as_ref().is_some_and(|it| replicas(it) > 1 || asks_for_overlap(it)) {
            return None;
        }
        let is_for_one_writer = |name: &&str| {
            let claim = view.get(VOLUME_CLAIMS, namespace, name);
            claim.is_none_or(|claim| !pvc::spec::ACCESS_MODES.get(&claim).contains(AccessMode::ReadWriteMany))
        };
        let template = pod::from_workload(owner);
        let claims = written_claims(&template).filter(is_for_one_writer).map(str::to_owned).collect();
        Some(Self { owner, deployment, claims })
    }

    pub(super) fn shares_claim(&self, other: &Object) -> bool {
        written_claims(other).any(|name| self.claims.iter().any(|own| own == name))
    }

    /// The pods, of any workload, that write its claims. With `Recreate`, also its own.
    fn list_candidates(&self, view: &dyn ClusterView) -> Vec<Object> {
        let link = |claim: &String| StorageLink::PodsOfClaim(self.owner.namespace().into(), claim.clone());
        let mut pods = Vec::from_iter(self.claims.iter().flat_map(|claim| view.linked(&link(claim))));
        pods.retain(|pod| self.shares_claim(pod));
        if self.deployment.as_ref().is_some_and(uses_recreate) {
            pods.extend(view.owned_by(self.owner.uid()).into_iter().filter(|it| it.kind() == "Pod"));
        }
        pods
    }

    /// Whether another ReplicaSet of its Deployment could create a rival at any moment.
    fn expects_rival(&self, view: &dyn ClusterView) -> bool {
        let Some(deployment) = &self.deployment else { return false };
        let is_rival = |set: &Object| {
            set.uid() != self.owner.uid() && replicas(set) > 0 && self.shares_claim(&pod::from_workload(set))
        };
        !self.claims.is_empty() && view.owned_by(deployment.uid()).iter().any(is_rival)
    }
}

/// What stands in the way of a pod: others that run, that wait as it does, or that are yet to be created.
pub(super) struct Rivals {
    /// The name of one that is not held back itself.
    pub(super) predecessor: Option<String>,
}

impl Rivals {
    /// `None` if the pod has no rival.
    pub(super) fn find(view: &dyn ClusterView, owner: &Object, pod: &Object, now: Timestamp) -> Option<Self> {
        let writer = SoleWriter::find(view, owner)?;
        let mut rivals = writer.list_candidates(view);
        rivals.retain(|other| is_replaced_by(view, other, pod) && may_run(view, other, pod, now));
        let predecessor = rivals.iter().find(|other| !is_held_back(other)).map(|it| it.name().to_owned());
        (!rivals.is_empty() || writer.expects_rival(view)).then_some(Self { predecessor })
    }

    pub(super) fn note_in(&self, pod: &mut Object) {
        ANNOTATIONS.insert(pod, STARTS_AFTER, self.predecessor.as_deref().unwrap_or_default());
    }
}

/// Whether `other` is of the same workload, and stops or will be told to. A wait for any other pod would never end.
/// Workloads are compared by name, which also covers one that is deleted and created again.
fn is_replaced_by(view: &dyn ClusterView, other: &Object, pod: &Object) -> bool {
    let is_scaled_down =
        |owner: Object| owner.is_terminating() || controller_name(&owner, "Deployment").is_some();
    Workload::from_pod(other) == Workload::from_pod(pod)
        && (other.is_terminating()
            || other.controller_uid() != pod.controller_uid()
                && find_owner(view, other).is_none_or(is_scaled_down))
}

/// A lost node confirms nothing, so its pod is given up in the end. That does not hold for a successor on the same node,
/// or for one that may still go there: it would start when the node returns, beside the old pod.
fn may_run(view: &dyn ClusterView, other: &Object, successor: &Object, now: Timestamp) -> bool {
    if !other.is_terminating() || pod::is_terminal(other) {
        return pod::is_active(other);
    }
    let Some(node) = pod::node_name(other).and_then(|name| view.get(NODES, "", name)) else { return false };
    pod::node_name(successor).is_none_or(|name| name == node.name()) || !is_given_up(view, other, &node, now)
}
