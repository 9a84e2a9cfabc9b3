//! Computes `oom_score_adj`: which containers the kernel kills first when the host runs out of memory. The
//! score follows the pod's QoS class and requests, as in the kubelet. Pure.

use xebec_apimachinery::object::Object;
use xebec_model::resources::{Resources, container_requests, qos_class, sum_containers};
use xebec_model::{Container, QosClass, ResourceRequirements, container, pod, resource_requirements};

/// For `Guaranteed` pods and node-critical pods.
const GUARANTEED_SCORE: i64 = -997;
/// For `BestEffort` pods.
const BEST_EFFORT_SCORE: i64 = 1000;

/// The `oom_score_adj` of a container on a host with `memory_bytes`.
pub(super) fn oom_score_adj(pod: &Object, container: &Container, memory_bytes: u64) -> i64 {
    if pod::spec::PRIORITY_CLASS_NAME.get(pod) == "system-node-critical" {
        return GUARANTEED_SCORE;
    }
    match qos_class(pod) {
        QosClass::Guaranteed => GUARANTEED_SCORE,
        QosClass::BestEffort => BEST_EFFORT_SCORE,
        QosClass::Burstable => burstable_score(pod, container, spare_request(pod), memory_bytes),
    }
}

/// The more memory a container requests, the lower its score, always between the two other classes. A
/// sidecar's score is not above that of the main containers.
fn burstable_score(pod: &Object, container: &Container, spare_bytes: i128, memory_bytes: u64) -> i64 {
    let score_for = |container: &Container| {
        let bytes = i128::from(memory_request(container::RESOURCES.get(container))) + spare_bytes;
        let requested = bytes * i128::from(BEST_EFFORT_SCORE) / i128::from(memory_bytes.max(1));
        BEST_EFFORT_SCORE - i64::try_from(requested).unwrap_or(BEST_EFFORT_SCORE)
    };
    let main_score = pod::spec::CONTAINERS.get(pod).map(score_for).max();
    let score = match main_score {
        Some(main_score) if container::is_sidecar(container) => main_score.min(score_for(container)),
        _ => score_for(container),
    };
    score.clamp(BEST_EFFORT_SCORE + GUARANTEED_SCORE, BEST_EFFORT_SCORE - 1)
}

/// Each container's equal share of the memory that the pod requests beyond its containers.
fn spare_request(pod: &Object) -> i128 {
    let claimed = sum_containers(pod, container_requests, Resources::add, Resources::raise_to);
    let spare = i128::from(memory_request(pod::spec::RESOURCES.get(pod))) - claimed.memory_bytes;
    let count = pod::regular_containers(pod).count();
    spare.max(0) / count.max(1) as i128
}

fn memory_request(resources: &ResourceRequirements) -> i64 {
    let memory = resource_requirements::REQUESTS.get(resources).get("memory");
    memory.and_then(|bytes| i64::try_from(bytes.value()).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    /// The scores of a pod's containers on a host with 1000 MiB, init containers first.
    fn scores(spec: Value) -> Vec<i64> {
        let pod = Object::from_typed(&json!({"spec": spec}));
        pod::regular_containers(&pod).map(|container| oom_score_adj(&pod, container, 1000 << 20)).collect()
    }

    fn container(name: &str, requests: Value) -> Value {
        json!({"name": name, "image": "x", "resources": {"requests": requests}})
    }

    #[test]
    fn score_follows_the_qos_class() {
        let full = json!({"cpu": "1", "memory": "64Mi"});
        let guaranteed = json!({"name": "a", "image": "x", "resources": {"limits": full, "requests": full}});
        let no_requests = container("a", json!({}));
        assert_eq!(scores(json!({"containers": [no_requests]})), [1000]);
        assert_eq!(scores(json!({"containers": [guaranteed]})), [-997]);
        let proxy = json!({"priorityClassName": "system-node-critical", "containers": [no_requests]});
        assert_eq!(scores(proxy), [-997]);
        let dns = json!({"priorityClassName": "system-cluster-critical", "containers": [no_requests]});
        assert_eq!(scores(dns), [1000], "only node-critical pods are protected");
        let requests = ["1", "100Mi", "400Mi", "999Mi", "2000Mi"]
            .map(|memory| container("a", json!({"memory": memory})));
        assert_eq!(scores(json!({"containers": requests})), [999, 900, 600, 3, 3]);
        assert_eq!(scores(json!({"containers": [container("a", json!({"cpu": "1"}))]})), [999]);
    }

    #[test]
    fn containers_share_the_rest_of_the_pods_request() {
        let containers = [container("a", json!({"memory": "100Mi"})), container("b", json!({}))];
        let spec = json!({"containers": containers, "resources": {"requests": {"memory": "500Mi"}}});
        assert_eq!(scores(spec), [700, 800]);
    }

    #[test]
    fn sidecar_score_is_at_most_that_of_the_main_containers() {
        let sidecar = |memory: &str| {
            let mut sidecar = container("log", json!({"memory": memory}));
            sidecar["restartPolicy"] = "Always".into();
            sidecar
        };
        let mains = [container("a", json!({"memory": "300Mi"})), container("b", json!({"memory": "200Mi"}))];
        let init = [sidecar("100Mi"), sidecar("500Mi"), container("once", json!({"memory": "100Mi"}))];
        let spec = json!({"initContainers": init, "containers": mains});
        assert_eq!(scores(spec), [800, 500, 900, 700, 800]);
    }
}
