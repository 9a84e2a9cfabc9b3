//! The controllers that run pods from a template, and the settings that their kinds share.

pub(crate) mod autoscaler;
pub(crate) mod controller_revisions;
pub(crate) mod cron_job;
pub(crate) mod daemon_set;
pub(crate) mod deployment;
pub(crate) mod disruption_budget;
pub(crate) mod job;
pub(crate) mod pod_creation;
pub(crate) mod replica_set;
pub(crate) mod replication_controller;
pub(crate) mod sleep;
pub(crate) mod sole_writer;
pub(crate) mod stateful_set;

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_model::field::IntOrString;
use xebec_model::workload;

use crate::hash::{Fnv, suffix};
use crate::plan::Plan;
use crate::resources::PODS;

/// `spec.replicas`. 1 if absent.
pub(crate) fn replicas(workload: &Object) -> i64 {
    workload::spec::REPLICAS.find(workload).unwrap_or(1)
}

/// How long a pod must be ready to count as available.
pub(crate) fn min_ready(workload: &Object) -> Duration {
    Duration::from_secs(u64::try_from(workload::spec::MIN_READY_SECONDS.get(workload)).unwrap_or_default())
}

/// The number of old revisions to keep. 10 if absent, and all if negative.
pub(crate) fn revision_history_limit(workload: &Object) -> usize {
    usize::try_from(workload::spec::REVISION_HISTORY_LIMIT.find(workload).unwrap_or(10)).unwrap_or(usize::MAX)
}

/// The hash of a template's text. It includes the workload's collision count.
fn hash_template(workload: &Object, template: &str) -> String {
    let mut hash = Fnv::default();
    hash.write(template.as_bytes());
    if let Some(count) = workload::status::COLLISION_COUNT.find(workload) {
        hash.write(&count.to_be_bytes());
    }
    suffix(hash.finish(), 10)
}

/// Counts a name collision, which changes the hash of the template.
pub(crate) fn increase_collision_count(workload: &mut Object) {
    let count = workload::status::COLLISION_COUNT.get(workload);
    workload::status::COLLISION_COUNT.set(workload, count + 1);
}

/// Deletes a pod, and records that as an event of its owner.
fn delete_pod(component: &'static str, owner: &Object, pod: &Object, plan: &mut Plan) {
    plan.delete(PODS, pod);
    plan.record(component, owner, "SuccessfulDelete", format!("Deleted pod: {}", pod.name()));
}

/// The number of items, in the type of a spec's counts.
pub(crate) fn count(items: impl Iterator) -> i64 {
    i64::try_from(items.count()).unwrap_or(i64::MAX)
}

/// The direction in which a percentage is rounded to whole pods.
#[derive(Clone, Copy)]
enum PercentRounding {
    Up,
    Down,
}

/// Resolves an int-or-percent value. A percentage refers to `total` and is rounded up or down.
fn int_or_percent(
    value: Option<IntOrString<'_>>,
    default: &str,
    total: i64,
    rounding: PercentRounding,
) -> i64 {
    let percent = |text: &str| -> Option<i64> {
        let parts = text.strip_suffix('%')?.parse::<i64>().ok()?.saturating_mul(total);
        Some(match rounding {
            PercentRounding::Up => parts.saturating_add(99).div_euclid(100),
            PercentRounding::Down => parts.div_euclid(100),
        })
    };
    let read = |value| match value {
        IntOrString::String(text) => percent(text).or_else(|| text.parse().ok()),
        IntOrString::Int(number) => Some(number),
    };
    let fallback = || percent(default).or_else(|| default.parse().ok());
    value.and_then(read).or_else(fallback).unwrap_or_default().max(0)
}
