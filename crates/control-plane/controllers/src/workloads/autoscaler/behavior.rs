//! `spec.behavior`: how soon and how fast the replicas follow a recommendation.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::horizontal_pod_autoscaler::spec::behavior;
use xebec_model::{
    HpaScalingPolicy, HpaScalingRules, horizontal_pod_autoscaler as hpa, hpa_scaling_policy,
    hpa_scaling_rules,
};

use super::memory::{ScalingHistory, is_within};

const DEFAULT_SCALE_DOWN_WINDOW_SECONDS: i64 = 300;
/// Without a behavior, one round at most doubles the replicas, or raises them to this number.
const MIN_DEFAULT_SCALE_UP_LIMIT: i64 = 4;

/// Why the replicas differ from the recommendation: the reason and message of `ScalingLimited`.
pub(super) struct ScalingLimit {
    pub(super) reason: &'static str,
    pub(super) message: &'static str,
}

const TOO_MANY: ScalingLimit = ScalingLimit {
    reason: "TooManyReplicas",
    message: "the desired replica count is more than the maximum replica count",
};
const TOO_FEW: ScalingLimit = ScalingLimit {
    reason: "TooFewReplicas",
    message: "the desired replica count is less than the minimum replica count",
};
const TOO_FAST_UP: ScalingLimit = ScalingLimit {
    reason: "ScaleUpLimit",
    message: "the desired replica count is increasing faster than the maximum scale rate",
};
const TOO_FAST_DOWN: ScalingLimit = ScalingLimit {
    reason: "ScaleDownLimit",
    message: "the desired replica count is decreasing faster than the maximum scale rate",
};

pub(super) struct ScalingBehavior<'a> {
    pub(super) autoscaler: &'a Object,
    pub(super) history: &'a ScalingHistory,
    pub(super) current: i64,
    pub(super) now: Timestamp,
}

/// `spec.minReplicas` and `spec.maxReplicas`.
pub(super) fn replica_bounds(owner: &Object) -> (i64, i64) {
    (hpa::spec::MIN_REPLICAS.find(owner).unwrap_or(1), hpa::spec::MAX_REPLICAS.get(owner))
}

impl ScalingBehavior<'_> {
    /// The replicas go only as far as every recommendation in the direction's window agrees.
    pub(super) fn stabilize(&self, recommended: i64) -> i64 {
        let recent = |rules: &HpaScalingRules, default| {
            let seconds = hpa_scaling_rules::STABILIZATION_WINDOW_SECONDS.find(rules).unwrap_or(default);
            self.history.recommendations_within(seconds, self.now)
        };
        let lowest = recent(behavior::SCALE_UP.get(self.autoscaler), 0).fold(recommended, i64::min);
        let highest = recent(behavior::SCALE_DOWN.get(self.autoscaler), DEFAULT_SCALE_DOWN_WINDOW_SECONDS)
            .fold(recommended, i64::max);
        self.current.clamp(lowest, highest)
    }

    /// The replicas within the bounds and the rate, and the limit that they have met.
    pub(super) fn limit(&self, desired: i64) -> (i64, Option<ScalingLimit>) {
        let (min, max) = replica_bounds(self.autoscaler);
        let (ceiling, above) = match self.scale_up_limit() {
            rate if rate < max => (rate.max(min), TOO_FAST_UP),
            _ => (max, TOO_MANY),
        };
        let (floor, below) = match self.scale_down_limit() {
            rate if rate > min => (rate, TOO_FAST_DOWN),
            _ => (min, TOO_FEW),
        };
        match desired {
            _ if desired > ceiling => (ceiling, Some(above)),
            _ if desired < floor => (floor, Some(below)),
            _ => (desired, None),
        }
    }

    fn scale_up_limit(&self) -> i64 {
        match behavior::SCALE_UP.find(self.autoscaler) {
            Some(rules) => self.current + self.allowed_change(rules, 1),
            None => MIN_DEFAULT_SCALE_UP_LIMIT.max(2 * self.current),
        }
    }

    fn scale_down_limit(&self) -> i64 {
        behavior::SCALE_DOWN
            .find(self.autoscaler)
            .map_or(0, |rules| self.current - self.allowed_change(rules, -1))
    }

    /// How many replicas the rules allow to add (`sign` is 1) or to remove (-1) now.
    fn allowed_change(&self, rules: &HpaScalingRules, sign: i64) -> i64 {
        let changes =
            hpa_scaling_rules::POLICIES.get(rules).map(|policy| self.change_by_policy(policy, sign));
        let selected = match hpa_scaling_rules::SELECT_POLICY.get(rules) {
            "Disabled" => None,
            "Min" => changes.min(),
            _ => changes.max(),
        };
        selected.unwrap_or_default().clamp(0, i32::MAX.into())
    }

    fn change_by_policy(&self, policy: &HpaScalingPolicy, sign: i64) -> i64 {
        let period = hpa_scaling_policy::PERIOD_SECONDS.get(policy);
        // An earlier leader scaled within the period, and may have used all that the policy allows.
        let last_scaled = hpa::status::LAST_SCALE_TIME.find(self.autoscaler);
        let is_foreign = |time: &Timestamp| time.as_second() < self.history.since.as_second();
        if last_scaled.filter(is_foreign).is_some_and(|time| is_within(time, period, self.now)) {
            return 0;
        }
        let growth = self.history.growth_within(period, self.now);
        let value = hpa_scaling_policy::VALUE.get(policy);
        let per_period = match hpa_scaling_policy::TYPE.get(policy) {
            "Percent" => (self.current - growth).saturating_mul(value).saturating_add(99) / 100,
            _ => value,
        };
        per_period - sign * growth
    }
}
