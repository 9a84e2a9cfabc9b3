//! What can be wrong with pods that are ready, although no count of their traffic shows it.
//!
//! Some of these signs prove no failure. They leave the object healthy, but its explanation then opens with the doubt.

pub(crate) mod evictions;
mod logged_errors;
mod old_settings;

use xebec_apimachinery::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;

/// Holds a verdict about ready pods against the log of one, and against the settings of all.
pub(crate) fn check(facts: &ClusterFacts, pods: &[&Object], verdict: Explanation) -> Explanation {
    // Old settings come first, because they may be the cause of the errors.
    let verdict = old_settings::check(facts, pods, verdict);
    match pods.first() {
        Some(pod) if verdict.is_healthy() => logged_errors::check(facts, pod, verdict),
        _ => verdict,
    }
}
