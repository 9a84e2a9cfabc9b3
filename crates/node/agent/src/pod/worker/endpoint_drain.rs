//! Delays the SIGTERM of a deleted pod that Services select. The proxies of all nodes learn about the
//! deletion at the same time as the agent. Until they drop the endpoint they still send it new connections,
//! which a process after SIGTERM would refuse.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_client::Cache;
use xebec_model::service;

use crate::pod::machine::deletion_grace_seconds;
use crate::pod::machine::history::PodHistory;
use crate::pod::model::BoundPod;

/// The time until the last proxy has dropped an endpoint, with a margin for a busy host.
const PROXY_UPDATE_TIME: Duration = Duration::from_millis(500);

/// How long the containers of a deleted, drained or upgraded pod run before they get SIGTERM. The delay is part of
/// the grace period.
pub(super) fn drain_delay(services: &Cache, bound: &BoundPod, history: &PodHistory) -> Duration {
    let grace = deletion_grace_seconds(&bound.object);
    let is_leaving =
        bound.object.is_terminating() || history.is_interrupted() || !history.outdated.is_empty();
    let is_selected = || services.list().iter().any(|service| service_selects(service, &bound.object));
    if !is_leaving || grace <= 0 || !is_selected() {
        return Duration::ZERO;
    }
    PROXY_UPDATE_TIME.min(Duration::from_secs(grace.unsigned_abs()) / 2)
}

fn service_selects(service: &Object, pod: &Object) -> bool {
    let mut labels = service::spec::SELECTOR.get(service).peekable();
    let selects = labels.peek().is_some() && LabelSelector::from_pairs(labels).matches(pod);
    selects && service.namespace() == pod.namespace()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn object(namespace: &str, labels: Value, spec: Value) -> Object {
        let object =
            json!({"metadata": {"namespace": namespace, "name": "a", "labels": labels}, "spec": spec});
        Object::from_json(object.to_string().as_bytes()).expect("a map")
    }

    #[test]
    fn service_selects_pods_in_its_namespace() {
        let pod = object("default", json!({"app": "web", "tier": "front"}), json!({}));
        for (namespace, selector, expected) in [
            ("default", json!({"app": "web"}), true),
            ("default", json!({"app": "web", "tier": "back"}), false),
            ("default", json!({}), false),
            ("default", Value::Null, false),
            ("other", json!({"app": "web"}), false),
        ] {
            let service = object(namespace, json!({}), json!({"selector": selector}));
            assert_eq!(service_selects(&service, &pod), expected, "{selector}");
        }
    }
}
