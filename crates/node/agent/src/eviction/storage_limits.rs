//! Compares a pod's disk usage with its `ephemeral-storage` limits, by the rules of the kubelet. Pure.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_messages::eviction::{container_over_limit, pod_over_limit};
use xebec_model::resources::sum_containers;
use xebec_model::{Container, container, pod};

use super::victim::PodUsage;

/// The limit of a whole pod: that of its containers together. Containers without a limit add nothing.
pub(super) fn pod_limit(pod: &Object) -> Option<Quantity> {
    let add = |total: &mut Option<Quantity>, more: &Option<Quantity>| {
        *total = total.iter().chain(more).copied().reduce(|one, other| one + other);
    };
    let raise_to = |total: &mut Option<Quantity>, minimum: &Option<Quantity>| {
        *total = total.iter().chain(minimum).copied().max_by_key(Quantity::value);
    };
    sum_containers(pod, container_limit, add, raise_to)
}

fn container_limit(container: &Container) -> Option<Quantity> {
    container::resources::LIMITS.get(container).get("ephemeral-storage").filter(|limit| !limit.is_zero())
}

/// Why the pod must be evicted, in the words of the kubelet.
pub(super) fn exceeded_limit(pod: &Object, usage: &PodUsage) -> Option<String> {
    let limit = pod_limit(pod)?;
    if i128::from(usage.total) > limit.value() {
        return Some(pod_over_limit(&limit));
    }
    pod::regular_containers(pod).find_map(|container| {
        let name = container::NAME.find(container)?;
        let limit = container_limit(container)?;
        (i128::from(*usage.containers.get(name)?) > limit.value()).then(|| container_over_limit(name, &limit))
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn container(name: &str, limit: &str) -> Value {
        json!({"name": name, "resources": {"limits": {"ephemeral-storage": limit}}})
    }

    fn pod(spec: Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec"], spec);
        pod
    }

    #[test]
    fn pod_limit_is_the_peak_of_its_containers() {
        let limit = |spec| pod_limit(&pod(spec)).map(|limit| limit.to_string());
        assert_eq!(limit(json!({"containers": [{"name": "a"}, container("b", "0")]})), None);
        let mains = json!([container("a", "1Mi"), container("b", "2Mi"), {"name": "c"}]);
        assert_eq!(limit(json!({"containers": mains})).as_deref(), Some("3Mi"));
        let spec = json!({"containers": mains, "initContainers": [container("once", "1G")]});
        assert_eq!(limit(spec).as_deref(), Some("1G"));
    }

    #[test]
    fn volumes_count_for_the_pod_but_for_no_container() {
        let pod = pod(json!({"containers": [container("web", "1Ki"), container("log", "3Ki")]}));
        let output = [(1024, 3072), (1025, 0), (0, 4097)].map(|(web, volumes)| {
            let usage = PodUsage { total: web + volumes, containers: [("web".to_owned(), web)].into() };
            format!("{:?}\n", exceeded_limit(&pod, &usage))
        });
        expect![[r#"
            None
            Some("Container web exceeded its local ephemeral storage limit \"1Ki\". ")
            Some("Pod ephemeral local storage usage exceeds the total limit of containers 4Ki. ")
        "#]]
        .assert_eq(&output.concat());
    }
}
