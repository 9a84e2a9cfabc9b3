//! Explains a pod that has all that it needs, and waits for the pod that it replaces to stop.

use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::{HoldStage, STARTS_AFTER};
use xebec_model::deployment;
use xebec_traffic::Workload;

use super::terminating;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::kinds::workload::{RETRY_SHORTLY, rollout_command};

pub(crate) fn explain(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    if HoldStage::find(pod)? != HoldStage::Prepared {
        return None;
    }
    let Some(predecessor) = facts.find("Pod", pod.namespace(), pod.annotation(STARTS_AFTER)?) else {
        let summary = "has its images, and waits for the leader to confirm that its predecessor has stopped.";
        return Some(Explanation::unhealthy(pod, summary).fix(RETRY_SHORTLY));
    };
    let name = predecessor.name();
    let summary =
        format!("has its images, and starts once {name} has stopped, because the two must not run at once.");
    let waiting = Explanation::unhealthy(pod, summary);
    if predecessor.is_terminating() {
        return Some(waiting.caused_by(terminating::explain_pod(facts, predecessor)));
    }
    let workload = Workload::from_pod(pod);
    let owner = facts.find("Deployment", pod.namespace(), &workload.name).filter(|it| workload.is(it));
    Some(waiting.fix(match owner.filter(|it| deployment::spec::PAUSED.get(it)) {
        Some(paused) => {
            format!("Resume the paused rollout with {}.", rollout_command(facts, paused, "resume"))
        }
        None => {
            let why = facts.command(pod.namespace(), format!("why pod/{name}"));
            format!("Check again in a moment, and if that pod is not told to stop, run {why}.")
        }
    }))
}
