//! The replicas for a metric with one value for each pod.
//!
//! Pods without a usable value damp the change: they count as idle for a scale-up. For a scale-down,
//! those that should have a value count as busy.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::metric_query::{MetricQuery, MetricSample, MetricSubject};
use xebec_messages::autoscaler::MISSING_REQUEST;
use xebec_model::ConditionStatus::False;
use xebec_model::{PodPhase, condition, container, pod};

use super::memory::is_within;
use super::metric_spec::{MetricTarget, MetricValue};
use super::proposal::{ProposalInput, ReplicaProposal, UsageRatio};
use crate::conditions;

pub(super) const NO_PODS: &str = "no pods returned by selector while calculating replica count";
/// For this time after its start, a pod's CPU use counts only if all of it was measured while it was ready.
const CPU_INITIALIZATION_SECONDS: i64 = 300;
/// A pod counts as never ready if it turned unready within this time after its start.
const INITIAL_READINESS_SECONDS: i64 = 30;

/// Sums over a group of pods, in thousandths.
#[derive(Clone, Copy, Default)]
struct PodTotals {
    pods: usize,
    usage: i128,
    requests: i128,
}

impl PodTotals {
    fn plus(self, other: Self) -> Self {
        Self {
            pods: self.pods + other.pods,
            usage: self.usage.saturating_add(other.usage),
            requests: self.requests.saturating_add(other.requests),
        }
    }

    fn count(self) -> i128 {
        i128::try_from(self.pods).unwrap_or(i128::MAX)
    }

    fn average(self) -> i128 {
        self.usage / self.count().max(1)
    }

    fn utilization(self) -> i128 {
        self.usage.saturating_mul(100) / self.requests.max(1)
    }

    fn ratio(self, target: MetricTarget) -> UsageRatio {
        match target {
            MetricTarget::Utilization(target) => UsageRatio { value: self.utilization(), target },
            MetricTarget::Average(target) | MetricTarget::Total(target) => {
                UsageRatio { value: self.average(), target }
            }
        }
    }

    /// These pods, as if each used its target and at least all of its request.
    fn assumed_busy(self, target: MetricTarget) -> Self {
        let usage = match target {
            MetricTarget::Utilization(percent) => self.requests.saturating_mul(percent.max(100)) / 100,
            MetricTarget::Average(millis) | MetricTarget::Total(millis) => {
                millis.saturating_mul(self.count())
            }
        };
        Self { usage, ..self }
    }
}

#[derive(Default)]
struct PodGroups {
    measured: PodTotals,
    unready: PodTotals,
    missing: PodTotals,
}

pub(super) fn propose(
    input: &ProposalInput<'_>,
    query: &MetricQuery,
    target: MetricTarget,
    samples: &[MetricSample],
) -> Result<ReplicaProposal, String> {
    let needs_requests = matches!(target, MetricTarget::Utilization(_));
    let PodGroups { measured, unready, missing } = group_pods(input, query, needs_requests, samples)?;
    if measured.pods == 0 {
        return Err("did not receive metrics for targeted pods (pods might be unready)".to_owned());
    }
    if needs_requests && measured.requests <= 0 {
        return Err(format!("{MISSING_REQUEST} {}: the pods request 0", query.metric));
    }
    let direction_of = |ratio: UsageRatio| ratio.value.cmp(&ratio.target);
    let direction = direction_of(measured.ratio(target));
    let assumed = match direction {
        Ordering::Greater => missing.plus(unready),
        Ordering::Less => missing.assumed_busy(target),
        Ordering::Equal => PodTotals::default(),
    };
    let all = measured.plus(assumed);
    let current = input.target.replicas();
    let ratio = all.ratio(target);
    let proposed = ratio.of_pods(all.pods);
    let is_reversed =
        assumed.pods > 0 && (direction_of(ratio) != direction || proposed.cmp(&current) != direction);
    let utilization = needs_requests.then(|| measured.utilization());
    Ok(ReplicaProposal {
        replicas: if input.tolerates(ratio) || is_reversed { current } else { proposed },
        value: MetricValue { utilization, average: Some(measured.average()), total: None },
    })
}

fn group_pods(
    input: &ProposalInput<'_>,
    query: &MetricQuery,
    needs_requests: bool,
    samples: &[MetricSample],
) -> Result<PodGroups, String> {
    if input.pods.is_empty() {
        return Err(NO_PODS.to_owned());
    }
    let (is_cpu, container) = match &query.subject {
        MetricSubject::PodUsage { container, .. } => (query.metric == "cpu", container.as_deref()),
        _ => (false, None),
    };
    let samples: BTreeMap<&str, &MetricSample> = samples.iter().map(|it| (it.name.as_str(), it)).collect();
    let mut groups = PodGroups::default();
    for pod in input.pods.iter().filter(|pod| !pod.is_terminating()) {
        let (group, usage) = match samples.get(pod.name()) {
            _ if pod::phase(pod) == PodPhase::Pending => (&mut groups.unready, 0),
            None => (&mut groups.missing, 0),
            Some(sample) if is_cpu && is_warming_up(pod, sample, input.now) => (&mut groups.unready, 0),
            Some(sample) => (&mut groups.measured, sample.millis.into()),
        };
        let requests = if needs_requests { request_millis(pod, &query.metric, container)? } else { 0 };
        *group = group.plus(PodTotals { pods: 1, usage, requests });
    }
    Ok(groups)
}

/// Whether a pod's CPU use may be that of its start, which says nothing about the load.
fn is_warming_up(pod: &Object, sample: &MetricSample, now: Timestamp) -> bool {
    let (Some(started), Some(changed)) =
        (pod::status::START_TIME.find(pod), conditions::transition_time(pod, "Ready"))
    else {
        return true;
    };
    let is_unready = condition::STATUS.is(condition::get(pod, "Ready"), False);
    if is_within(started, CPU_INITIALIZATION_SECONDS, now) {
        is_unready || sample.since.is_some_and(|since| since < changed)
    } else {
        is_unready && is_within(started, INITIAL_READINESS_SECONDS, changed)
    }
}

/// The request of one container, or else that of the pod or of all its running containers.
fn request_millis(pod: &Object, resource: &str, only: Option<&str>) -> Result<i128, String> {
    if let Some(request) = pod::spec::resources::REQUESTS.get(pod).get(resource)
        && only.is_none()
    {
        return Ok(request.millis());
    }
    let mut total = None;
    for container in pod::long_running_containers(pod) {
        let name = container::NAME.get(container);
        if only.is_none_or(|only| only == name) {
            let missing =
                || format!("{MISSING_REQUEST} {resource} in container {name} of Pod {}", pod.name());
            let request = container::resources::REQUESTS.get(container).get(resource).ok_or_else(missing)?;
            total = Some(request.millis().saturating_add(total.unwrap_or_default()));
        }
    }
    total.ok_or_else(|| format!("container {} not found in Pod {}", only.unwrap_or_default(), pod.name()))
}
