//! The causes that only the nodes' counts and the pods' sockets show. They apply to objects that look well.
//!
//! The counts say *that* something has failed. The cause is then looked for in the present state. If that state shows
//! that the cause is gone, the failure is past, although no success has followed it yet.
//!
//! These explanations read the same whichever object was asked about, so that the overview can group them.

pub(crate) mod failed_connections;
pub(crate) mod failed_lookups;
pub(crate) mod failed_requests;
pub(crate) mod listening;
mod memory_kills;
pub(crate) mod missing_servers;
pub(crate) mod policy_denial;
pub(crate) mod redirect_loops;
pub(crate) mod summary;
mod throttling;
pub(crate) mod turned_away;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::probe::ProbeResult;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_traffic::{
    COLLECT_SECONDS, ContainerKey, FailureSpan, ResourceUsage, Series, TrafficReport, Workload,
};

use super::ready_pods;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::{ServiceBackend, services_of};
use crate::explanation::Explanation;
use crate::wording::count;

/// How far back an explanation looks.
pub const TRAFFIC_SECONDS: u32 = 600;
/// A running program that has not failed for this long has stopped trying, or was corrected.
const RETRY_SECONDS: u32 = 120;

/// Checks ready pods of one workload by what they do: their limits, their own calls, and the calls to them. Returns
/// `healthy` with a summary of the traffic if nothing fails.
pub(crate) fn check_pods(
    facts: &ClusterFacts,
    subject: &Object,
    pods: &[&Object],
    healthy: Explanation,
) -> Explanation {
    let (Some(_), Some(first)) = (&facts.traffic, pods.first()) else { return healthy };
    let services = services_of(facts, first);
    let mut backends = services.iter().map(|service| {
        let mut backend = ServiceBackend::new(facts, service);
        backend.pods.retain(|served| pods.iter().any(|own| own.uid() == served.uid()));
        backend
    });
    let problem = backends
        .find_map(|backend| listening::explain(facts, &backend, None))
        .or_else(|| services.iter().find_map(|service| explain_failures(facts, service)))
        .or_else(|| explain_limits(facts, pods))
        .or_else(|| explain_own_calls(facts, pods));
    let verdict = match problem {
        Some(problem) => problem.about(subject),
        None => summary::add_for_pods(facts, &services, healthy),
    };
    ready_pods::check(facts, pods, verdict)
}

/// Explains running pods that suffer from their limit of memory or CPU.
pub(crate) fn explain_limits(facts: &ClusterFacts, pods: &[&Object]) -> Option<Explanation> {
    memory_kills::explain(facts, pods).or_else(|| throttling::explain(facts, pods, throttling::HARMFUL_SHARE))
}

/// Puts a pod's CPU limit first, if it runs into that and is too slow for a probe.
pub(crate) fn add_throttling(
    facts: &ClusterFacts,
    pod: &Object,
    result: &ProbeResult,
    failure: Explanation,
) -> Explanation {
    if *result != ProbeResult::Timeout {
        return failure;
    }
    match throttling::explain(facts, &[pod], throttling::DELAYING_SHARE) {
        Some(cause) => failure.caused_by(cause),
        None => failure,
    }
}

/// Explains the requests and connections to a Service that fail.
pub(crate) fn explain_failures(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    failed_requests::explain(facts, service, |key| key.service == service.name())
        .or_else(|| failed_connections::explain_incoming(facts, service))
}

/// Explains the connections and look-ups of running pods that fail. The pods are of one workload.
fn explain_own_calls(facts: &ClusterFacts, pods: &[&Object]) -> Option<Explanation> {
    let oldest = pods.iter().min_by_key(|pod| created_at(pod))?;
    let since = created_at(oldest).max(facts.traffic.as_ref()?.now.saturating_sub(RETRY_SECONDS));
    failed_connections::explain_outgoing(facts, oldest, since)
        .or_else(|| failed_lookups::explain(facts, oldest, since))
}

/// For a pod that crashes, hangs or is not ready: puts first a call of its own that cannot succeed.
pub(crate) fn add_blocked_call(facts: &ClusterFacts, pod: &Object, trouble: Explanation) -> Explanation {
    // The pod's log may have shown the same.
    let wrong_name = || {
        failed_lookups::explain_cluster_name(facts, pod).filter(|it| !trouble.fixes.contains(&it.fixes[0]))
    };
    match failed_connections::explain_blocked(facts, pod, created_at(pod)).or_else(wrong_name) {
        Some(blocked) => trouble.caused_by(blocked),
        None => trouble,
    }
}

/// The series of each container of these pods. The overview asks for every workload, so this reads no others.
fn container_usage<'a>(
    traffic: &'a TrafficReport,
    pods: &'a [&'a Object],
) -> impl Iterator<Item = (&'a Object, &'a Series<ContainerKey, ResourceUsage>)> {
    pods.iter().flat_map(|&pod| {
        let first = ContainerKey {
            workload: Workload::from_pod(pod),
            pod: pod.name().to_owned(),
            container: String::new(),
        };
        let rest = &traffic.usage[traffic.usage.partition_point(|series| series.key < first)..];
        let own = rest
            .iter()
            .take_while(move |series| series.key.workload == first.workload && series.key.pod == first.pod);
        own.map(move |series| (pod, series))
    })
}

fn created_at(object: &Object) -> u32 {
    CREATION_TIMESTAMP.find(object).and_then(|time| time.as_second().try_into().ok()).unwrap_or_default()
}

/// `12 of 40 requests have failed, the latest at most 35s ago.`
fn describe_span(traffic: &TrafficReport, span: &FailureSpan, noun: &str) -> String {
    let age = traffic.now.saturating_sub(span.last_at).saturating_add(COLLECT_SECONDS);
    let age = time::human_duration(age.into());
    match (span.failed, span.all) {
        (1, 1) => format!("The last {noun} has failed, at most {age} ago."),
        (failed, all) if failed == all => {
            format!("The last {} have failed, the latest at most {age} ago.", count(all, noun))
        }
        (failed, all) => {
            format!("{failed} of {} have failed, the latest at most {age} ago.", count(all, noun))
        }
    }
}
