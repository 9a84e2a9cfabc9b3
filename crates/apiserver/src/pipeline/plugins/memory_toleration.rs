//! Adds the toleration for the taint `memory-pressure` to pods that request memory or CPU, as in
//! Kubernetes. Pods without requests are evicted first and do not get it.

use serde_json::json;
use xebec_api::object::Object;
use xebec_model::pod::spec::TOLERATIONS;
use xebec_model::resources::qos_class;
use xebec_model::{QosClass, TolerationSpec};

/// Adds the toleration to a new pod. On an update, restores it, because a manifest does not contain it.
pub(crate) fn add(new: &mut Object, old: Option<&Object>) {
    let toleration = TolerationSpec::from(json!({
        "key": "node.kubernetes.io/memory-pressure", "operator": "Exists", "effect": "NoSchedule",
    }));
    let has_it = |pod: &Object| TOLERATIONS.get(pod).contains(&toleration);
    let is_needed = old.map_or_else(|| qos_class(new) != QosClass::BestEffort, has_it);
    if is_needed && !has_it(new) {
        TOLERATIONS.push(new, toleration);
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::Value;

    use super::*;

    fn pod(spec: &Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec"], spec.clone());
        pod
    }

    #[test]
    fn pods_with_requests_tolerate_memory_pressure() {
        let container = |resources: Value| json!([{"name": "a", "resources": resources}]);
        let nothing = container(json!({}));
        let burstable = container(json!({"requests": {"cpu": "1m"}}));
        let full = json!({"cpu": "1", "memory": "1Gi"});
        let guaranteed = container(json!({"limits": full, "requests": full}));
        let own = json!([{"key": "mine", "operator": "Exists"}]);
        let specs = [
            json!({"containers": nothing}),
            json!({"containers": burstable}),
            json!({"containers": burstable, "tolerations": own}),
            json!({"containers": guaranteed}),
        ];
        let mut output = String::new();
        for spec in &specs {
            let mut created = pod(spec);
            add(&mut created, None);
            let first = created.clone();
            // An update with the stored object, and one with the original manifest.
            add(&mut created, Some(&first));
            assert_eq!(created, first);
            let mut again = pod(spec);
            add(&mut again, Some(&first));
            assert_eq!(again, first);
            // A pod from before this rule stays unchanged.
            let mut before = pod(spec);
            add(&mut before, Some(&pod(spec)));
            assert_eq!(before, pod(spec));
            let tolerations = created.get(&["spec", "tolerations"]).cloned().unwrap_or_default();
            output.push_str(&format!("{tolerations}\n"));
        }
        expect![[r#"
            null
            [{"effect":"NoSchedule","key":"node.kubernetes.io/memory-pressure","operator":"Exists"}]
            [{"key":"mine","operator":"Exists"},{"effect":"NoSchedule","key":"node.kubernetes.io/memory-pressure","operator":"Exists"}]
            [{"effect":"NoSchedule","key":"node.kubernetes.io/memory-pressure","operator":"Exists"}]
        "#]]
        .assert_eq(&output);
    }
}
