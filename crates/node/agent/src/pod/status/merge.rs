//! Merges the agent's status into the status that the API has. Fields of other writers stay, a condition's
//! time changes only with its status, and a final phase never changes.

use jiff::Timestamp;
use xebec_json::Value;
use xebec_model::field::Parent as _;
use xebec_model::{Condition, PodPhase, PodStatus, condition, pod_status};

use super::size::RESIZE_CONDITIONS;

/// Returns the status to store, unless it equals `old`.
pub(crate) fn merge_if_changed(old: &PodStatus, reported: &PodStatus, now: Timestamp) -> Option<PodStatus> {
    Some(merge(old, reported, now)).filter(|merged| !is_equivalent(old.json(), merged.json()))
}

fn merge(old: &PodStatus, reported: &PodStatus, now: Timestamp) -> PodStatus {
    let mut merged = old.clone();
    merged.entries_mut().extend(reported.entries().cloned().unwrap_or_default());
    if matches!(pod_status::PHASE.find(old), Some(PodPhase::Succeeded | PodPhase::Failed)) {
        pod_status::PHASE.copy(old, &mut merged);
    }
    pod_status::START_TIME.set_default(&mut merged, now);
    pod_status::CONDITIONS.set(&mut merged, conditions(old, reported, now));
    merged
}

fn conditions(old: &PodStatus, reported: &PodStatus, now: Timestamp) -> Vec<Condition> {
    let old = pod_status::CONDITIONS.get(old);
    let reported = pod_status::CONDITIONS.get(reported);
    let is_own = |kind: &str| {
        reported.clone().any(|own| condition::TYPE.get(own) == kind) || RESIZE_CONDITIONS.contains(&kind)
    };
    let mut merged: Vec<Condition> =
        old.clone().filter(|c| !is_own(condition::TYPE.get(c))).cloned().collect();
    let identity = |condition| (condition::TYPE.get(condition), condition::STATUS.text(condition));
    for own in reported {
        let mut condition = own.clone();
        if let Some(before) = old.clone().find(|before| identity(before) == identity(own)) {
            condition::LAST_TRANSITION_TIME.copy(before, &mut condition);
        }
        condition::LAST_TRANSITION_TIME.set_default(&mut condition, now);
        condition::LAST_PROBE_TIME.set(&mut condition, Value::Null);
        merged.push(condition);
    }
    merged
}

/// Whether two statuses are equal. A null field equals a missing one.
#[allow(clippy::disallowed_methods, reason = "it walks all fields")]
pub(super) fn is_equivalent(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Object(a), Value::Object(b)) => {
            a.iter().all(|(key, value)| is_equivalent(value, &other[key]))
                && b.iter().all(|(key, value)| value.is_null() || a.contains_key(key))
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(one, other)| is_equivalent(one, other))
        }
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn merge(old: &Value, reported: &Value, now: Timestamp) -> Value {
        super::merge(PodStatus::from_json(old), PodStatus::from_json(reported), now).into()
    }

    #[test]
    fn other_fields_stay_and_times_change_with_their_status() {
        let old = json!({
            "qosClass": "Guaranteed", "startTime": "2026-01-01T00:00:00Z", "phase": "Running",
            "conditions": [
                {"type": "example.com/gate", "status": "True"},
                {"type": "Ready", "status": "False", "reason": "NodeNotReady", "lastTransitionTime": "2026-01-01T00:00:09Z"},
                {"type": "Initialized", "status": "True", "lastTransitionTime": "2026-01-01T00:00:01Z"},
            ],
        });
        let reported = json!({
            "phase": "Running", "podIP": "10.42.0.2",
            "conditions": [{"type": "Ready", "status": "True"}, {"type": "Initialized", "status": "True"}],
        });
        let now = "2026-01-01T00:01:00Z".parse().expect("a time");
        let merged = merge(&old, &reported, now);
        let expected = json!({
            "qosClass": "Guaranteed", "startTime": "2026-01-01T00:00:00Z", "phase": "Running", "podIP": "10.42.0.2",
            "conditions": [
                {"type": "example.com/gate", "status": "True"},
                {"type": "Ready", "status": "True", "lastProbeTime": null, "lastTransitionTime": "2026-01-01T00:01:00Z"},
                {"type": "Initialized", "status": "True", "lastProbeTime": null, "lastTransitionTime": "2026-01-01T00:00:01Z"},
            ],
        });
        assert_eq!(merged, expected);
        assert!(
            !is_equivalent(&old, &merged)
                && is_equivalent(&merged, &merge(&merged, &reported, Timestamp::MAX))
        );
    }

    #[test]
    fn final_phase_never_changes() {
        let merged = merge(
            &json!({"phase": "Failed", "reason": "Evicted"}),
            &json!({"phase": "Running"}),
            Timestamp::MIN,
        );
        assert_eq!((&merged["phase"], &merged["reason"]), (&json!("Failed"), &json!("Evicted")));
    }

    #[test]
    fn null_equals_a_missing_field() {
        assert!(is_equivalent(&json!({"a": null, "b": [{"c": null}]}), &json!({"b": [{}]})));
        assert!(!is_equivalent(&json!({"a": 1}), &json!({"a": 1, "b": [1]})));
    }
}
