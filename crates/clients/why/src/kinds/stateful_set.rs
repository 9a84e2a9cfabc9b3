//! Explains a StatefulSet by the pod at which it is halted, or by what holds back its update.

use xebec_apimachinery::object::Object;
use xebec_model::fencing::{fence_delay, renews_lease};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::ordinals::{desired_ordinals, split_ordinal, updated_ordinals};
use xebec_model::pod::{is_active, is_ready, node_name};
use xebec_model::stateful_set::{spec, status};
use xebec_model::storage::claim_names;
use xebec_model::well_known::CONTROLLER_REVISION_HASH;
use xebec_model::{
    PodManagementPolicy, StatefulSetUpdateType, object, persistent_volume, persistent_volume_claim,
};

use super::pod;
use super::workload::{self, ReplicaState};
use crate::causes::replicated_volume;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container;
use crate::explanation::Explanation;
use crate::wording::kind_and_name;

/// Explains a set whose status is current.
pub(super) fn explain(facts: &ClusterFacts, set: &Object) -> Explanation {
    let pods = ordered_pods(facts, set);
    if let Some(blocker) = find_blocker(&pods) {
        if let Some(lost) = explain_lost_node(facts, set, blocker) {
            return lost;
        }
        if !spec::POD_MANAGEMENT_POLICY.is(set, PodManagementPolicy::Parallel) {
            return explain_halt(facts, set, blocker);
        }
    }
    let replicas = workload::explain_replicas(facts, set, set, ReplicaState::Available);
    match pods.iter().rfind(|pod| is_outdated(set, pod)) {
        Some(outdated) if replicas.is_healthy() => explain_update(facts, set, outdated, replicas),
        _ => replicas,
    }
}

/// Whether the set waits for a pod that will not get its present template by itself.
pub(crate) fn is_halted_at_old_pod(facts: &ClusterFacts, set: &Object) -> bool {
    !spec::POD_MANAGEMENT_POLICY.is(set, PodManagementPolicy::Parallel)
        && find_blocker(&ordered_pods(facts, set)).is_some_and(|pod| awaits_update(set, pod))
}

/// The order in which the controller waits for them.
fn ordered_pods<'a>(facts: &'a ClusterFacts, set: &Object) -> Vec<&'a Object> {
    let mut pods = facts.owned("Pod", set);
    pods.sort_by_cached_key(|pod| (!desired_ordinals(set).contains(&ordinal(pod)), ordinal(pod)));
    pods
}

fn find_blocker<'a>(pods: &[&'a Object]) -> Option<&'a Object> {
    pods.iter().copied().find(|pod| pod::severity(pod) > 0)
}

fn awaits_update(set: &Object, pod: &Object) -> bool {
    is_active(pod) && is_outdated(set, pod) && updated_ordinals(set).contains(&ordinal(pod))
}

fn ordinal(pod: &Object) -> i64 {
    split_ordinal(pod.name()).map_or(-1, |(_, ordinal)| ordinal)
}

fn is_outdated(set: &Object, pod: &Object) -> bool {
    object::metadata::LABELS.get(pod).text(CONTROLLER_REVISION_HASH) != status::UPDATE_REVISION.get(set)
}

fn suggest_deletion(facts: &ClusterFacts, pod: &Object) -> String {
    format!("Replace it with {}.", facts.command(pod.namespace(), format!("delete pod {}", pod.name())))
}

fn explain_lost_node(facts: &ClusterFacts, set: &Object, pod: &Object) -> Option<Explanation> {
    let node = facts.find("Node", "", node_name(pod)?).filter(|node| !is_ready(node))?;
    let pod_name = kind_and_name(pod);
    let name = node.name();
    if let Some(outage) = replicated_volume::explain_pod(facts, pod) {
        return Some(Explanation::unhealthy(set, format!("cannot replace {pod_name}.")).caused_by(outage));
    }
    let (summary, fix) = if let Some(other) = replicated_volume::find_successor_node(facts, pod) {
        (
            format!(
                "replaces {pod_name} of the lost node {name} once the copy of its data on node {other} has taken over."
            ),
            format!(
                "Wait some seconds. If this lasts, check that node {other} is not cordoned, and suits the pod."
            ),
        )
    } else if let Some(claim) = find_local_claim(facts, pod, node) {
        (
            format!("cannot move {pod_name}, whose claim {claim} has its data on the lost node {name}."),
            "Bring the node back.".to_owned(),
        )
    } else if let Some(delay) = fence_delay(node)
        && !renews_lease(node)
    {
        (
            format!("replaces {pod_name} once the lost node {name} has fenced itself."),
            format!("Wait about {} seconds from the loss, or bring the node back.", delay.as_secs()),
        )
    } else {
        (
            format!("does not replace {pod_name}, which may still run on the lost node {name}."),
            format!(
                "Bring the node back, or switch its host off and run \
                 `xctl taint node {name} node.kubernetes.io/out-of-service:NoExecute`."
            ),
        )
    };
    Some(Explanation::unhealthy(set, summary).fix(fix))
}

/// A claim of the pod whose volume no other node can reach.
fn find_local_claim(facts: &ClusterFacts, pod: &Object, node: &Object) -> Option<String> {
    let required_affinity = |name: &str| {
        let claim = facts.find("PersistentVolumeClaim", pod.namespace(), name)?;
        let volume =
            facts.find("PersistentVolume", "", persistent_volume_claim::spec::VOLUME_NAME.get(claim))?;
        persistent_volume::spec::node_affinity::REQUIRED.find(volume).map(NodeAffinity::from_node_selector)
    };
    claim_names(pod).find(|name| {
        let mut others = facts.objects("Node").filter(|other| other.name() != node.name());
        required_affinity(name).is_some_and(|affinity| !others.any(|other| affinity.matches_node(other)))
    })
}

fn explain_halt(facts: &ClusterFacts, set: &Object, blocker: &Object) -> Explanation {
    let mut cause = pod::explain(facts, blocker);
    let halt = format!("is halted at {}", blocker.name());
    if awaits_update(set, blocker) {
        let summary = format!("{halt}, which has an old template and is not updated until it is ready.");
        return Explanation::unhealthy(set, summary).fix(suggest_deletion(facts, blocker)).merge(cause);
    }
    let halted = Explanation::unhealthy(set, format!("{halt}: {}", cause.reasons.remove(0))).merge(cause);
    let is_running = container::in_start_order(blocker).iter().any(|it| !it.init && it.is_running());
    if is_running && facts.owned("Pod", set).len() < desired_ordinals(set).count() {
        return halted.fix(
            "If it becomes ready only together with its peers, create the StatefulSet again with podManagementPolicy: Parallel.",
        );
    }
    halted
}

/// All pods are available, and `outdated` is the highest one with an old template.
fn explain_update(
    facts: &ClusterFacts,
    set: &Object,
    outdated: &Object,
    replicas: Explanation,
) -> Explanation {
    let name = outdated.name();
    if spec::update_strategy::TYPE.is(set, StatefulSetUpdateType::OnDelete) {
        let summary = format!("has the update strategy OnDelete, so {name} keeps its old template.");
        return Explanation::unhealthy(set, summary).fix(suggest_deletion(facts, outdated));
    }
    if ordinal(outdated) < updated_ordinals(set).start {
        return replicas
            .reason(format!("Its partition keeps the old template on the pods up to {name}."))
            .fix("Lower spec.updateStrategy.rollingUpdate.partition to update them.");
    }
    workload::explain_rolling_out(facts, set)
}
