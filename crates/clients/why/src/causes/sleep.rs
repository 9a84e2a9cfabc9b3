//! Explains what has no pods because it sleeps. That is no problem.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::service::is_headless;
use xebec_model::service::spec::SELECTOR;
use xebec_model::sleep_names::{ASLEEP, CANNOT_SLEEP, CANNOT_WAKE, SLEEP_AFTER, is_asleep};
use xebec_model::workload::spec::template;
use xebec_model::{condition, event};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{inline_message, kind_and_name};

/// Explains a workload that sleeps, or a ReplicaSet whose Deployment does.
pub(crate) fn explain_workload(facts: &ClusterFacts, object: &Object) -> Option<Explanation> {
    let workload = match object.kind() {
        "ReplicaSet" => facts
            .in_namespace("Deployment", object.namespace())
            .into_iter()
            .find(|it| object.controller_uid() == Some(it.uid()))?,
        _ => object,
    };
    if !is_asleep(workload) {
        return None;
    }
    let idle_time = workload.annotation(SLEEP_AFTER)?;
    let summary = format!(
        "is asleep, which is no problem: nobody has connected to it for {idle_time}, and the next connection starts its pods."
    );
    Some(Explanation::healthy(object, summary))
}

/// For a workload that runs although it may sleep: what keeps it awake, or which clients cannot wake it.
pub(crate) fn describe_obstacle(facts: &ClusterFacts, workload: &Object) -> Option<String> {
    condition::find(workload, ASLEEP)?;
    let warning =
        [CANNOT_SLEEP, CANNOT_WAKE].into_iter().find_map(|reason| facts.latest_event(workload, reason))?;
    Some(format!("A recent warning about its sleep says: {}.", inline_message(event::MESSAGE.get(warning))))
}

/// A sleeping workload behind a Service.
pub(crate) fn find_behind<'a>(facts: &'a ClusterFacts, service: &Object) -> Option<&'a Object> {
    let selector = LabelSelector::from_pairs(SELECTOR.get(service));
    if selector.is_empty() {
        return None;
    }
    let kinds = ["Deployment", "StatefulSet"].into_iter();
    let mut workloads = kinds.flat_map(|kind| facts.in_namespace(kind, service.namespace()));
    workloads.find(|workload| {
        is_asleep(workload) && selector.matches_labels(template::metadata::LABELS.get(workload))
    })
}

/// Explains a Service that has no endpoints because this workload sleeps.
pub(crate) fn explain_service(service: &Object, workload: &Object) -> Explanation {
    let workload = kind_and_name(workload);
    let effect = if is_headless(service) {
        "only a connection to another of its Services"
    } else {
        "the next connection"
    };
    Explanation::healthy(
        service,
        format!("has no endpoints while {workload} is asleep, which is no problem: {effect} wakes it."),
    )
}
