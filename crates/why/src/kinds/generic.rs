//! Explains objects of all other kinds: by their conditions, by their last warning event, and by
//! whether the cluster supports the kind.

use xebec_api::effect;
use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{items_of, text};
use crate::evidence::{condition_health, event_time};
use crate::explanation::Explanation;
use crate::wording::{ago, named, quoted, since};

/// Suggests `describe`, which shows all information.
fn describe(facts: &ClusterFacts, object: &Object) -> String {
    let words = format!("describe {} {}", object.kind().to_ascii_lowercase(), object.name());
    format!("See all that is known of it by {}.", facts.command(object.namespace(), words))
}

/// Explains an object of a kind that this version ignores, and suggests an alternative. `None` for
/// other kinds.
pub(crate) fn without_effect(object: &Object) -> Option<Explanation> {
    let meaning = effect::ignored_kind(object.kind())?;
    let summary = format!("{} has no effect in this version: {meaning}.", named(object));
    Some(Explanation::unhealthy(object, summary).fix(match object.kind() {
        "StatefulSet" => "Make a Deployment with one replica of its template.",
        "Job" => "Make a Pod of its template: with restartPolicy Never or OnFailure it runs to its end.",
        "CronJob" => "Make a Pod of its template whenever it is due.",
        "PersistentVolumeClaim" | "PersistentVolume" | "StorageClass" => {
            "Give the pod an emptyDir if its data may go with it, or a hostPath and a nodeSelector if it is to stay."
        }
        "HorizontalPodAutoscaler" => "Set the number of replicas by `xctl scale`.",
        _ => "Do without it: docs/compatibility.md says what there is.",
    }))
}

/// Explains the state of an object.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let mut conditions = items_of(object, &["status", "conditions"]);
    let bad = conditions
        .find(|it| condition_health::is_good(text(it, "/type"), text(it, "/status")) == Some(false));
    if let Some(bad) = bad {
        let message = quoted(text(bad, "/message"));
        let summary = format!(
            "{} has the condition {}={}{}: {}.",
            named(object),
            text(bad, "/type"),
            text(bad, "/status"),
            since(text(bad, "/lastTransitionTime"), facts.now),
            if message.is_empty() { text(bad, "/reason") } else { &message },
        );
        return Explanation::unhealthy(object, summary).fix(describe(facts, object));
    }
    if let Some(event) = facts.latest_warning(object) {
        let ago = ago(event_time::last_observed_at(event), facts.now)
            .map(|ago| format!(" {ago} ago"))
            .unwrap_or_default();
        let summary = format!("{} was warned of{ago}: {}.", named(object), quoted(event.text(&["message"])));
        return Explanation::unhealthy(object, summary).fix(describe(facts, object));
    }
    if let Some(ignored) = without_effect(object) {
        return ignored;
    }
    let since = since(object.text(&["metadata", "creationTimestamp"]), facts.now);
    Explanation::healthy(
        object,
        format!("{} has been there{since}, and nothing says that it is not well.", named(object)),
    )
}
