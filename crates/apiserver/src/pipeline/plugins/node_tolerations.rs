//! Adds the default tolerations for nodes that are not ready or unreachable, for five minutes, as
//! in Kubernetes.
//!
//! They are there for compatibility and do not delay recovery: the cluster replaces the pods of a
//! lost node within seconds.

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_model::taint::{DEFAULT_TOLERATION_SECONDS, NOT_READY, UNREACHABLE};

/// Adds the tolerations to a new pod. On an update, restores them, because a manifest does not contain
/// them.
pub(crate) fn add(new: &mut Object, old: Option<&Object>) {
    for key in [NOT_READY, UNREACHABLE] {
        let toleration = json!({
            "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": DEFAULT_TOLERATION_SECONDS,
        });
        let is_needed = old.is_none_or(|old| list(old).contains(&toleration));
        if is_needed && !list(new).iter().any(|own| tolerates(own, key)) {
            let tolerations = [list(new), &[toleration]].concat();
            new.set(&["spec", "tolerations"], tolerations);
        }
    }
}

/// Whether a toleration applies to the `NoExecute` taint with this key.
fn tolerates(toleration: &Value, key: &str) -> bool {
    let is_one_of = |field: &str, value: &str| {
        let text = toleration.get(field).and_then(Value::as_str).unwrap_or_default();
        text.is_empty() || text == value
    };
    is_one_of("key", key) && is_one_of("effect", "NoExecute")
}

fn list(pod: &Object) -> &[Value] {
    pod.get(&["spec", "tolerations"]).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(tolerations: &Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec", "tolerations"], tolerations.clone());
        pod
    }

    #[test]
    fn pods_tolerate_lost_nodes_for_five_minutes_by_default() {
        let default = |key: &str| json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
        let (not_ready, unreachable) = (default(NOT_READY), default(UNREACHABLE));
        let brief = json!({"key": UNREACHABLE, "operator": "Exists", "tolerationSeconds": 20});
        let elsewhere = json!({"key": UNREACHABLE, "operator": "Exists", "effect": "NoSchedule"});
        for (own, expected) in [
            (json!([]), json!([not_ready, unreachable])),
            (json!([{"operator": "Exists"}]), json!([{"operator": "Exists"}])),
            (json!([brief]), json!([brief, not_ready])),
            (json!([elsewhere]), json!([elsewhere, not_ready, unreachable])),
        ] {
            let mut created = pod(&own);
            add(&mut created, None);
            assert_eq!(created, pod(&expected));
            let mut again = pod(&own);
            add(&mut again, Some(&created));
            assert_eq!(again, created, "reapplying the manifest changes nothing");
            let mut before = pod(&own);
            add(&mut before, Some(&pod(&own)));
            assert_eq!(before, pod(&own), "an existing pod is unchanged");
        }
    }
}
