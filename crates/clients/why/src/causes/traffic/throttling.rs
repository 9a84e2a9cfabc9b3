//! Finds a container that runs into its CPU limit for a share of the time.
//!
//! The share is of the clock's time, not of the periods in which the container ran. So one that idles between short
//! bursts does not count.

use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};

use super::container_usage;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;

const WINDOW_SECONDS: u32 = 120;
/// A shorter time may be the container's start.
const MIN_MEASURED_SECONDS: f32 = 10.0;
/// From this share on, the limit is a problem by itself.
pub(super) const HARMFUL_SHARE: f64 = 0.5;
/// From this share on, it explains a probe without an answer: that is a second in each default period.
pub(super) const DELAYING_SHARE: f64 = 0.1;

pub(super) fn explain(facts: &ClusterFacts, pods: &[&Object], min_share: f64) -> Option<Explanation> {
    let traffic = facts.traffic.as_ref()?;
    container_usage(traffic, pods).find_map(|(pod, series)| {
        // The last point shows whether a higher limit has helped already.
        if series.points.last()?.amount.throttled_share() < min_share {
            return None;
        }
        let total = series.total_after(traffic.now.saturating_sub(WINDOW_SECONDS));
        if total.seconds < MIN_MEASURED_SECONDS || total.throttled_share() < min_share {
            return None;
        }
        let key = &series.key;
        let spec = pod::find_container(pod, &key.container)?;
        let limit = match container::resources::LIMITS.get(spec).text("cpu") {
            "" => "its pod's CPU limit".to_owned(),
            limit => format!("its CPU limit of {limit}"),
        };
        let percent = (total.throttled_share() * 100.0).round();
        let summary = format!(
            "is throttled: its container {} runs into {limit} {percent}% of the time.",
            key.container
        );
        Some(
            Explanation::unhealthy(pod, summary).fix("Raise its resources.limits.cpu, or remove that limit."),
        )
    })
}
