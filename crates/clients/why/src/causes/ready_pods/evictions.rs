//! Finds a workload that has all its replicas only because it has replaced evicted pods.
//!
//! This reads Events, because StatefulSets and DaemonSets delete their failed pods.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::eviction::EvictionCause;
use xebec_model::event::{self, involved_object};

use crate::causes::failed_pod::eviction_fix;
use crate::causes::restart::RECOVERED_SECONDS;
use crate::evidence::cluster_facts::{ClusterFacts, occurrences};
use crate::evidence::event_time::last_observed_at;
use crate::evidence::indexed_objects::IndexKey;
use crate::explanation::Explanation;
use crate::wording::inline_message;

/// `owner` creates the pods: it is `workload` itself, or its newest ReplicaSet. One eviction is only a doubt.
pub(crate) fn check(
    facts: &ClusterFacts,
    workload: &Object,
    owner: &Object,
    healthy: Explanation,
) -> Explanation {
    let since = last_template_change(facts, workload).max(facts.now - RECOVERED_SECONDS);
    let evictions = facts.objects_by("Event", IndexKey::EventReason, "Evicted").filter_map(|event| {
        let evicted_at = time::parse(last_observed_at(event))?.as_second();
        (evicted_at >= since && concerns_pod_of(event, owner)).then_some((evicted_at, event))
    });
    let evictions = Vec::from_iter(evictions);
    let Some(&(evicted_at, last)) = evictions.iter().max_by_key(|(evicted_at, _)| *evicted_at) else {
        return healthy;
    };
    let message = inline_message(event::MESSAGE.get(last));
    let fix = eviction_fix(EvictionCause::parse(&message));
    let cause = format!(
        "its pod {} was evicted {} ago: {message}",
        involved_object::NAME.get(last),
        time::human_duration(facts.now - evicted_at)
    );
    match evictions.iter().map(|(_, event)| occurrences(event)).sum() {
        ..=1 => healthy.with_doubt(&cause, fix),
        times => Explanation::unhealthy(workload, format!("keeps losing pods, and {cause}."))
            .reason(format!(
                "It has had {times} evictions in the last {}.",
                time::human_duration(RECOVERED_SECONDS)
            ))
            .fix(fix),
    }
}

/// The name of a pod is that of its owner, and one more word.
fn concerns_pod_of(event: &Object, owner: &Object) -> bool {
    involved_object::KIND.get(event) == "Pod"
        && involved_object::NAMESPACE.get(event) == owner.namespace()
        && involved_object::NAME.get(event).rsplit_once('-').is_some_and(|(prefix, _)| prefix == owner.name())
}

/// In Unix seconds, or 0 if none is known. It may have corrected the cause of earlier evictions.
fn last_template_change(facts: &ClusterFacts, workload: &Object) -> i64 {
    let mut changes = facts.changes_of(workload);
    let last = changes.find(|it| it.diff.fields.iter().any(|field| field.path.starts_with("spec.template.")));
    last.map_or(0, |change| change.time.as_second())
}
