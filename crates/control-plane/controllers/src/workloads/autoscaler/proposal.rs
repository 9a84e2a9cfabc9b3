//! The replicas that one metric asks for: the current ones times the ratio of value to target.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::metric_query::MetricSample;
use xebec_model::{horizontal_pod_autoscaler as hpa, hpa_scaling_rules, pod};

use super::memory::MetricMeasurement;
use super::metric_spec::{MetricSpec, MetricTarget, MetricValue};
use super::pod_average;
use super::scale_target::ScaleTarget;

const DEFAULT_TOLERANCE_MILLIS: i128 = 100;

/// The value of a metric against its target. Integers, so that no rounding error adds a replica.
#[derive(Clone, Copy)]
pub(super) struct UsageRatio {
    pub(super) value: i128,
    /// Positive.
    pub(super) target: i128,
}

impl UsageRatio {
    /// The ratio of a number of pods, rounded up.
    pub(super) fn of_pods(self, pods: usize) -> i64 {
        let scaled = self.value.max(0).saturating_mul(i128::try_from(pods).unwrap_or_default());
        i32::try_from(scaled.saturating_add(self.target - 1) / self.target).unwrap_or(i32::MAX).into()
    }
}

/// What a metric is weighed against.
pub(super) struct ProposalInput<'a> {
    pub(super) autoscaler: &'a Object,
    pub(super) target: &'a ScaleTarget,
    /// The pods that the target selects.
    pub(super) pods: &'a [Object],
    pub(super) now: Timestamp,
}

pub(super) struct ReplicaProposal {
    pub(super) replicas: i64,
    pub(super) value: MetricValue,
}

impl ProposalInput<'_> {
    pub(super) fn propose(
        &self,
        metric: &MetricSpec<'_>,
        measurement: &MetricMeasurement,
    ) -> Result<ReplicaProposal, String> {
        let query = metric.query.as_ref().map_err(Clone::clone)?;
        let target = metric.target()?;
        let failure = |error: &str| format!("unable to get metric {}: {error}", query.metric);
        let answer = measurement.answer(query).ok_or_else(|| failure("it was not measured"))?;
        let samples = answer.as_ref().map_err(|error| failure(error))?;
        match target {
            _ if samples.is_empty() => Err(failure(&format!("no metrics returned from {}", query.api().0))),
            MetricTarget::Total(millis) => self.propose_for_total(sum(samples), millis),
            MetricTarget::Average(millis) if metric.is_shared() => {
                Ok(self.propose_for_share(sum(samples), millis))
            }
            _ => pod_average::propose(self, query, target, samples),
        }
    }

    /// Whether a ratio is so close to 1 that the replicas stay.
    pub(super) fn tolerates(&self, ratio: UsageRatio) -> bool {
        let rules = if ratio.value > ratio.target {
            hpa::spec::behavior::SCALE_UP
        } else {
            hpa::spec::behavior::SCALE_DOWN
        };
        let tolerance = hpa_scaling_rules::TOLERANCE.find(rules.get(self.autoscaler));
        let millis = tolerance.map_or(DEFAULT_TOLERANCE_MILLIS, |tolerance| tolerance.millis());
        ratio.value.saturating_sub(ratio.target).saturating_abs().saturating_mul(1000)
            <= ratio.target.saturating_mul(millis)
    }

    fn propose_for_total(&self, total: i128, target: i128) -> Result<ReplicaProposal, String> {
        let ratio = UsageRatio { value: total, target };
        let replicas = match self.target.replicas() {
            0 => ratio.of_pods(1),
            current if self.tolerates(ratio) => current,
            _ if self.pods.is_empty() => return Err(pod_average::NO_PODS.to_owned()),
            _ => ratio.of_pods(self.pods.iter().filter(|pod| pod::is_ready(pod)).count()),
        };
        Ok(ReplicaProposal { replicas, value: MetricValue { total: Some(total), ..MetricValue::default() } })
    }

    /// Each pod takes its share of one value, such as the length of a queue.
    fn propose_for_share(&self, total: i128, target: i128) -> ReplicaProposal {
        let observed = self.target.observed_replicas();
        let capacity = target.saturating_mul(observed.into());
        let is_tolerated = observed > 0 && self.tolerates(UsageRatio { value: total, target: capacity });
        let replicas = if is_tolerated { observed } else { UsageRatio { value: total, target }.of_pods(1) };
        let average = Some(total / i128::from(observed.max(1)));
        ReplicaProposal { replicas, value: MetricValue { average, ..MetricValue::default() } }
    }
}

fn sum(samples: &[MetricSample]) -> i128 {
    samples.iter().map(|sample| i128::from(sample.millis)).sum()
}
