//! Adds the default tolerations for nodes that are not ready or unreachable, for five minutes, as
//! in Kubernetes.
//!
//! They delay the replacement of a lost node's pod only if it belongs to a Job, or writes a volume that nothing
//! fences. The cluster replaces the others within seconds.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::spec::TOLERATIONS;
use xebec_model::taint::{DEFAULT_TOLERATION_SECONDS, NOT_READY, UNREACHABLE};
use xebec_model::{TaintEffect, TolerationSpec, toleration_spec};

/// Adds the tolerations to a new pod. On an update, restores them, because a manifest does not contain
/// them.
pub(crate) fn add(new: &mut Object, old: Option<&Object>) {
    for key in [NOT_READY, UNREACHABLE] {
        let toleration = TolerationSpec::from(json!({
            "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": DEFAULT_TOLERATION_SECONDS,
        }));
        let is_needed = old.is_none_or(|old| TOLERATIONS.get(old).contains(&toleration));
        if is_needed && !TOLERATIONS.get(new).any(|own| tolerates(own, key)) {
            TOLERATIONS.push(new, toleration);
        }
    }
}

/// Whether a toleration applies to the `NoExecute` taint with this key.
fn tolerates(toleration: &TolerationSpec, key: &str) -> bool {
    ["", key].contains(&toleration_spec::KEY.get(toleration))
        && ["", TaintEffect::NoExecute.as_str()].contains(&toleration_spec::EFFECT.text(toleration))
}

#[cfg(test)]
mod tests {
    use xebec_json::Value;

    use super::*;

    fn pod(tolerations: &Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec", "tolerations"], tolerations.clone());
        pod
    }

    #[test]
    fn pods_tolerate_lost_nodes_for_five_minutes_by_default() {
        let default = |key: &str| json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
        let not_ready = default(NOT_READY);
        let unreachable = default(UNREACHABLE);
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
