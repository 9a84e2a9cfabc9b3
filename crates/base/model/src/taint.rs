//! Node taints and pod tolerations, with the rules of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/taint-and-toleration/>.

use xebec_apimachinery::object::Object;

use crate::resources::qos_class;
use crate::{QosClass, TaintEffect, TaintSpec, node, pod, taint_spec, toleration_spec};

/// The taint of a node that reports that it is not ready.
pub const NOT_READY: &str = "node.kubernetes.io/not-ready";
/// The taint of a node that sends no heartbeats.
pub const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
/// The taint of a node that is short of memory.
pub const MEMORY_PRESSURE: &str = "node.kubernetes.io/memory-pressure";
/// The default duration for which pods tolerate these two taints.
pub const DEFAULT_TOLERATION_SECONDS: i64 = 300;

/// A taint of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Taint {
    /// The key, such as `node.kubernetes.io/unreachable`.
    pub key: String,
    /// The value, which is often empty.
    pub value: String,
    /// What happens to pods that do not tolerate it.
    pub effect: TaintEffect,
    /// When the taint was added (RFC 3339), if known.
    pub time_added: Option<String>,
}

impl Taint {
    /// A taint without a value.
    #[must_use]
    pub fn new(key: &str, effect: TaintEffect) -> Self {
        Self { key: key.to_owned(), value: String::new(), effect, time_added: None }
    }
}

impl TaintSpec {
    /// `None` if the taint has no effect.
    #[must_use]
    pub fn to_taint(&self) -> Option<Taint> {
        Some(Taint {
            key: taint_spec::KEY.get(self).to_owned(),
            value: taint_spec::VALUE.get(self).to_owned(),
            effect: taint_spec::EFFECT.find(self)?,
            time_added: taint_spec::TIME_ADDED
                .is_set(self)
                .then(|| taint_spec::TIME_ADDED.text(self).to_owned()),
        })
    }
}

/// The taints of a node.
#[must_use]
pub fn taints(node: &Object) -> Vec<Taint> {
    node::spec::TAINTS.get(node).filter_map(TaintSpec::to_taint).collect()
}

/// A toleration of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Toleration {
    /// The key. An empty key with `Exists` matches all keys.
    pub key: String,
    /// `Exists` or `Equal` (also when empty).
    pub operator: String,
    /// The value, for `Equal`.
    pub value: String,
    /// The effect. An empty one matches all effects.
    pub effect: String,
    /// For how long a `NoExecute` taint is tolerated; `None` means forever.
    pub seconds: Option<i64>,
}

impl Toleration {
    /// Whether this toleration matches a taint.
    #[must_use]
    pub fn tolerates(&self, taint: &Taint) -> bool {
        let effect = self.effect.is_empty() || self.effect == taint.effect.as_str();
        let key = self.key.is_empty() || self.key == taint.key;
        let value = match self.operator.as_str() {
            "Exists" => true,
            "" | "Equal" => !self.key.is_empty() && self.value == taint.value,
            _ => false,
        };
        effect && key && value
    }

    /// Whether this is one of the two default tolerations.
    #[must_use]
    pub fn is_default(&self) -> bool {
        matches!(self.key.as_str(), NOT_READY | UNREACHABLE)
            && self.operator == "Exists"
            && self.effect == TaintEffect::NoExecute.as_str()
            && self.seconds == Some(DEFAULT_TOLERATION_SECONDS)
    }
}

/// The tolerations by which a pod gets a node. Memory pressure keeps away only the pods that request nothing, since
/// the node would evict those first.
#[must_use]
pub fn placement_tolerations(pod: &Object) -> Vec<Toleration> {
    let mut all = tolerations(pod);
    if qos_class(pod) != QosClass::BestEffort {
        all.push(Toleration {
            key: MEMORY_PRESSURE.to_owned(),
            operator: "Exists".to_owned(),
            value: String::new(),
            effect: TaintEffect::NoSchedule.as_str().to_owned(),
            seconds: None,
        });
    }
    all
}

/// The tolerations of a pod.
#[must_use]
pub fn tolerations(pod: &Object) -> Vec<Toleration> {
    pod::spec::TOLERATIONS
        .get(pod)
        .map(|toleration| Toleration {
            key: toleration_spec::KEY.get(toleration).to_owned(),
            operator: toleration_spec::OPERATOR.get(toleration).to_owned(),
            value: toleration_spec::VALUE.get(toleration).to_owned(),
            effect: toleration_spec::EFFECT.text(toleration).to_owned(),
            seconds: toleration_spec::TOLERATION_SECONDS.find(toleration),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn toleration(key: &str, operator: &str, value: &str, effect: &str) -> Toleration {
        let [key, operator, value, effect] = [key, operator, value, effect].map(str::to_owned);
        Toleration { key, operator, value, effect, seconds: None }
    }

    #[test]
    fn tolerations_match_taints() {
        let taint = Taint { value: "db".to_owned(), ..Taint::new("role", TaintEffect::NoSchedule) };
        let answers = [
            toleration("", "Exists", "", ""),
            toleration("role", "Exists", "", "NoSchedule"),
            toleration("role", "Equal", "db", ""),
            toleration("role", "", "db", "NoSchedule"),
            toleration("role", "Equal", "web", ""),
            toleration("role", "Exists", "", "NoExecute"),
            toleration("other", "Exists", "", ""),
            toleration("", "Equal", "db", ""),
        ]
        .map(|toleration| toleration.tolerates(&taint));
        assert_eq!(answers, [true, true, true, true, false, false, false, false]);
    }

    #[test]
    fn only_pods_with_requests_tolerate_memory_pressure() {
        let taint = Taint::new(MEMORY_PRESSURE, TaintEffect::NoSchedule);
        for (requests, expected) in [(xebec_json::json!({}), false), (xebec_json::json!({"cpu": "1m"}), true)]
        {
            let pod = Object::from_typed(
                &xebec_json::json!({"spec": {"containers": [{"resources": {"requests": requests}}]}}),
            );
            assert_eq!(placement_tolerations(&pod).iter().any(|it| it.tolerates(&taint)), expected);
        }
    }
}
