//! Merges the agent's status into the status that the API has. Fields of other writers stay, a condition's
//! time changes only with its status, and a final phase never changes.

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::time::rfc3339;

use super::size::RESIZE_CONDITIONS;
use crate::pod::api_status::is_final;

/// Returns the status to store.
pub(crate) fn merge(old: &Value, reported: &Value, now: Timestamp) -> Value {
    let mut merged = if old.is_object() { old.clone() } else { json!({}) };
    for (key, value) in reported.as_object().into_iter().flatten() {
        merged[key] = value.clone();
    }
    if old["phase"].as_str().is_some_and(is_final) {
        merged["phase"] = old["phase"].clone();
    }
    if merged["startTime"].is_null() {
        merged["startTime"] = rfc3339(now).into();
    }
    merged["conditions"] = conditions(&old["conditions"], &reported["conditions"], now);
    merged
}

fn conditions(old: &Value, reported: &Value, now: Timestamp) -> Value {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let (old, reported) = (list(old), list(reported));
    let is_own = |kind: &Value| {
        reported.iter().any(|own| own["type"] == *kind) || RESIZE_CONDITIONS.iter().any(|own| kind == own)
    };
    let mut merged: Vec<Value> = old.iter().filter(|c| !is_own(&c["type"])).cloned().collect();
    for mut condition in reported {
        let before =
            old.iter().find(|c| c["type"] == condition["type"] && c["status"] == condition["status"]);
        let since = before.map(|c| c["lastTransitionTime"].clone()).filter(Value::is_string);
        condition["lastProbeTime"] = Value::Null;
        condition["lastTransitionTime"] = since.unwrap_or_else(|| rfc3339(now).into());
        merged.push(condition);
    }
    merged.into()
}

/// Whether two statuses are equal. A null field equals a missing one.
pub(crate) fn is_equivalent(one: &Value, other: &Value) -> bool {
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
    use super::*;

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
