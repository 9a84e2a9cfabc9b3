//! The defaults of a pod's own `spec.resources`. They follow from its containers, so they are set only after webhooks
//! and LimitRanges have changed those.

use xebec_apimachinery::object::Object;
use xebec_model::resource_requirements::{LIMITS, REQUESTS};
use xebec_model::resources::HUGE_PAGES_PREFIX;
use xebec_model::{container, pod};

use super::resource_list::{ResourceList, amounts, container_total, is_pod_level};

/// Completes `spec.resources` if it has any amount. With `only_of`, a default is set only where that pod has an amount.
pub fn set_defaults(pod: &mut Object, only_of: Option<&Object>) {
    let mut requests = amounts(&pod::spec::resources::REQUESTS.get(pod));
    let mut limits = amounts(&pod::spec::resources::LIMITS.get(pod));
    if requests.is_empty() && limits.is_empty() {
        return;
    }
    complete(pod, &mut requests, &mut limits);

    let own = pod::spec::RESOURCES.ensure(pod);
    for (field, completed) in [(REQUESTS, requests), (LIMITS, limits)] {
        for (name, amount) in completed {
            let is_wanted =
                only_of.is_none_or(|other| field.get(pod::spec::RESOURCES.get(other)).contains_key(&name));
            if is_wanted && is_pod_level(&name) && !field.get(own).contains_key(&name) {
                field.insert(own, &name, amount);
            }
        }
    }
}

fn complete(pod: &Object, requests: &mut ResourceList, limits: &mut ResourceList) {
    let container_limits = container_total(pod, LIMITS);
    // Huge pages cannot be overcommitted, so their request follows from their limit.
    for (name, amount) in &container_limits {
        if name.starts_with(HUGE_PAGES_PREFIX) && !requests.contains_key(name) {
            limits.entry(name.clone()).or_insert(*amount);
        }
    }
    let mut container_requests = container_total(pod, REQUESTS);
    container_requests.retain(|name, _| !name.starts_with(HUGE_PAGES_PREFIX));
    for (name, amount) in container_requests.into_iter().chain(limits.clone()) {
        requests.entry(name).or_insert(amount);
    }
    for (name, total) in container_limits {
        let limits_all =
            pod::regular_containers(pod).all(|it| container::resources::LIMITS.get(it).contains_key(&name));
        if limits_all && let Some(&request) = requests.get(&name) {
            limits.entry(name).or_insert(if request > total { request } else { total });
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn pod_with(own: Value) -> Object {
        let first = json!({"cpu": "1", "memory": "1G", "hugepages-2Mi": "4Mi"});
        let containers = json!([{"resources": {"requests": first, "limits": first}},
            {"resources": {"requests": {"cpu": "500m"}, "limits": {"cpu": "1"}}}]);
        Object::from_typed(&json!({"spec": {"containers": containers, "resources": own}}))
    }

    fn defaulted(own: Value, only_of: Option<&Object>) -> String {
        let mut pod = pod_with(own);
        set_defaults(&mut pod, only_of);
        format!("{}\n", pod::spec::RESOURCES.untyped().get(&pod))
    }

    #[test]
    fn missing_amounts_follow_from_the_containers() {
        let given = [json!({}), json!({"limits": {"memory": "2G"}}), json!({"requests": {"cpu": "3"}})];
        expect![[r#"
            {}
            {"limits":{"cpu":"2","hugepages-2Mi":"4Mi","memory":"2G"},"requests":{"cpu":"1500m","hugepages-2Mi":"4Mi","memory":"1G"}}
            {"limits":{"cpu":"3","hugepages-2Mi":"4Mi"},"requests":{"cpu":"3","hugepages-2Mi":"4Mi","memory":"1G"}}
        "#]].assert_eq(&given.map(|own| defaulted(own, None)).concat());
    }

    #[test]
    fn the_manifest_of_a_stored_pod_gets_only_the_defaults_that_it_got_then() {
        let limits = json!({"memory": "2G"});
        let stored = json!({"limits": limits, "requests": {"cpu": "1500m", "memory": "1G"}});
        assert_eq!(
            defaulted(json!({"limits": limits}), Some(&pod_with(stored.clone()))),
            format!("{stored}\n")
        );
    }

    #[test]
    fn given_amounts_stay() {
        let own =
            json!({"limits": {"cpu": "8", "hugepages-2Mi": "8Mi"}, "requests": {"cpu": "4", "memory": "3G"}});
        expect![[r#"
            {"limits":{"cpu":"8","hugepages-2Mi":"8Mi"},"requests":{"cpu":"4","hugepages-2Mi":"8Mi","memory":"3G"}}
        "#]].assert_eq(&defaulted(own, None));
    }
}
