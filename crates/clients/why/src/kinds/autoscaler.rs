//! Explains a HorizontalPodAutoscaler from its conditions: why it does not scale, or what holds it back.

use xebec_apimachinery::object::Object;
use xebec_messages::autoscaler::{self, MetricProblem};
use xebec_model::horizontal_pod_autoscaler::spec::scale_target_ref;
use xebec_model::horizontal_pod_autoscaler::status;
use xebec_model::sleep_names::TARGET_ASLEEP;
use xebec_model::{ConditionStatus, condition};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::similar::similar_name;
use crate::wording::{count, inline_message, kind_and_name};

/// Explains the state of a HorizontalPodAutoscaler.
pub(crate) fn explain(facts: &ClusterFacts, autoscaler: &Object) -> Explanation {
    let [kind, name] = [scale_target_ref::KIND, scale_target_ref::NAME].map(|field| field.get(autoscaler));
    let target = format!("{kind} {name}");
    let argument = format!("{}/{name}", kind.to_lowercase());
    let command = |words: String| facts.command(autoscaler.namespace(), words);
    let failed = |kind| condition::find_with(autoscaler, kind, ConditionStatus::False);
    if let Some(failure) = failed("AbleToScale").or_else(|| failed("ScalingActive")) {
        let cause = inline_message(autoscaler::cause(condition::MESSAGE.get(failure)));
        let fix = match condition::REASON.get(failure) {
            "FailedGetScale" => suggest_target(facts, autoscaler),
            "FailedUpdateScale" => "Change the policy or webhook that rejects the new size.".to_owned(),
            "ScalingDisabled" => {
                format!("Run {} to switch it on.", command(format!("scale {argument} --replicas 1")))
            }
            "AmbiguousSelector" => "Delete one of the two, and put all metrics into the other.".to_owned(),
            "InvalidSelector" => "Set labelSelectorPath in the definition of the target's kind.".to_owned(),
            _ if let Some(problem) = MetricProblem::parse(&cause) => metric_fix(problem).to_owned(),
            "FailedGetResourceMetric" => {
                let why = command(format!("why {argument}"));
                format!("If this lasts more than a minute, check its pods with {why}.")
            }
            _ => {
                format!("Check the metric's name, and the pods with {}.", command(format!("why {argument}")))
            }
        };
        return Explanation::unhealthy(autoscaler, format!("does not scale {target}: {cause}.")).fix(fix);
    }
    let reason = |kind| condition::REASON.get(condition::get(autoscaler, kind));
    let desired = status::DESIRED_REPLICAS.get(autoscaler);
    let replicas = count(desired, "replica");
    let holds = format!("holds {target} at {replicas}");
    let why = match (reason("ScalingLimited"), reason("AbleToScale")) {
        (_, "") => {
            return Explanation::unhealthy(autoscaler, "has not measured its metrics yet.")
                .fix("Wait a few seconds.");
        }
        _ if reason("ScalingActive") == TARGET_ASLEEP => "that is asleep",
        ("TooManyReplicas", _) => {
            let summary = format!("{holds}, although its metrics ask for more.");
            return Explanation::unhealthy(autoscaler, summary).fix("Raise its maxReplicas.");
        }
        ("TooFewReplicas", _) => "that is its minReplicas",
        ("ScaleUpLimit" | "ScaleDownLimit", _) => "its behavior limits how fast the replicas change",
        (_, "ScaleDownStabilized") => "the load has fallen only within its stabilization window",
        (_, "ScaleUpStabilized") => "the load has risen only within its stabilization window",
        _ => "its metrics ask for that",
    };
    Explanation::healthy(autoscaler, format!("is healthy: it {holds}, because {why}."))
}

/// The fix for a target that cannot be read.
fn suggest_target(facts: &ClusterFacts, autoscaler: &Object) -> String {
    let [kind, name] = [scale_target_ref::KIND, scale_target_ref::NAME].map(|field| field.get(autoscaler));
    let kinds = ["Deployment", "StatefulSet"];
    let workloads =
        Vec::from_iter(kinds.iter().flat_map(|kind| facts.in_namespace(kind, autoscaler.namespace())));
    let similar = similar_name(name, workloads.iter().map(|workload| workload.name()));
    match workloads.iter().find(|workload| Some(workload.name()) == similar) {
        Some(meant) if meant.kind() == kind && meant.name() == name => {
            "Set the apiVersion of spec.scaleTargetRef to apps/v1.".to_owned()
        }
        Some(meant) => format!("Point spec.scaleTargetRef at {}, which exists.", kind_and_name(meant)),
        None => "Create the target, or correct spec.scaleTargetRef.".to_owned(),
    }
}

fn metric_fix(problem: MetricProblem) -> &'static str {
    match problem {
        MetricProblem::MissingRequest => "Add this request to the target's pod template.",
        MetricProblem::SwitchedOff => "Install metrics-server.",
        MetricProblem::Adapter => "Check the metrics adapter with `xctl get apiservices`.",
    }
}
