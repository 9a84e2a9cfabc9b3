//! Converts requests and limits of containers and pods for the runtime. A container without a CPU request
//! gets the smallest CPU share, as in the kubelet; the kernel's default would be the share of a whole core.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::{Container, ResourceRequirements, container, pod, resource_requirements, resources};
use xebec_runtime::{HugePageLimit, Resources};

use crate::node::huge_pages::page_size_bytes;
use crate::pod::priority::is_critical;

/// A critical pod has at least the CPU weight of this request. Other pods' calls wait for the proxy, DNS and the
/// ingress, whose requests are small so that they leave room on a small node. With the weight of 10m, the proxy would
/// get a hundredth of the time of a busy pod that requests one core.
const MIN_CRITICAL_CPU_MILLIS: u64 = 1000;
/// No process starts with less memory. The runtime detects limits that are only slightly too low.
const MIN_MEMORY_BYTES: i128 = 64 << 10;
/// Larger numbers were probably not meant as mebibytes.
const MAX_SUGGESTED_MEBIBYTES: u32 = 32 << 10;

/// The resources of a container in its pod. Where it has no limit, it gets that of `spec.resources`: programs
/// size their heaps and thread pools by the limits of their own cgroup.
pub(crate) fn effective_resources(pod: &Object, container: &Container) -> Resources {
    let mut own = convert(container::RESOURCES.get(container));
    let shared = convert(pod::spec::RESOURCES.get(pod));
    own.cpu_limit_millis = own.cpu_limit_millis.or(shared.cpu_limit_millis);
    own.memory_limit_bytes = own.memory_limit_bytes.or(shared.memory_limit_bytes);
    for pages in shared.huge_pages {
        if !own.huge_pages.iter().any(|own| own.page_size_bytes == pages.page_size_bytes) {
            own.huge_pages.push(pages);
        }
    }
    own
}

/// The CPU request defaults to the CPU limit.
fn convert(resources: &ResourceRequirements) -> Resources {
    let requests = resource_requirements::REQUESTS.get(resources);
    let limits = resource_requirements::LIMITS.get(resources);
    let cpu_limit_millis = limits.get("cpu").and_then(|cpu| limit(cpu.millis()));
    let cpu_request = requests.get("cpu").and_then(|cpu| u64::try_from(cpu.millis()).ok());
    Resources {
        cpu_request_millis: Some(cpu_request.or(cpu_limit_millis).unwrap_or_default()),
        cpu_limit_millis,
        memory_limit_bytes: limits.get("memory").and_then(|memory| limit(memory.value())),
        huge_pages: limits.filter_map(|(name, amount)| huge_page_limit(name, amount.value())).collect(),
        ..Resources::default()
    }
}

/// The resources of a whole pod, computed as in the scheduler and in quotas.
pub(crate) fn pod_resources(object: &Object, pids_limit: Option<u64>) -> Resources {
    let requests = resources::requests(object);
    let limits = resources::limits(object);
    let requested_millis = u64::try_from(requests.cpu_millis).unwrap_or_default();
    let min_millis = if is_critical(object) { MIN_CRITICAL_CPU_MILLIS } else { 0 };
    Resources {
        cpu_request_millis: Some(requested_millis.max(min_millis)),
        cpu_limit_millis: limit(limits.cpu_millis),
        memory_limit_bytes: limit(limits.memory_bytes),
        pids_limit,
        // Requests of huge pages equal their limits.
        huge_pages: requests.other.iter().filter_map(|(name, bytes)| huge_page_limit(name, *bytes)).collect(),
        ..Resources::default()
    }
}

fn huge_page_limit(resource: &str, bytes: i128) -> Option<HugePageLimit> {
    Some(HugePageLimit { page_size_bytes: page_size_bytes(resource)?, limit_bytes: limit(bytes)? })
}

/// Zero means no limit, as in Kubernetes. The largest value is the largest that a runtime configuration can
/// hold.
fn limit(amount: i128) -> Option<u64> {
    u64::try_from(amount.min(i64::MAX.into())).ok().filter(|amount| *amount > 0)
}

/// Checks that the memory limits of a container and its pod allow a start.
///
/// # Errors
/// Which field is too low, and the likely intention.
pub(crate) fn check_memory_limits(object: &Object, container: &Container) -> Result<(), String> {
    let [own, shared] =
        [container::resources::LIMITS.get(container), pod::spec::resources::LIMITS.get(object)];
    check_memory("resources.limits.memory", own.text("memory"))?;
    check_memory("spec.resources.limits.memory", shared.text("memory"))
}

fn check_memory(field: &str, text: &str) -> Result<(), String> {
    let Ok(memory) = Quantity::parse(text) else { return Ok(()) };
    if memory.is_zero() || memory.value() >= MIN_MEMORY_BYTES {
        return Ok(());
    }
    let whole = memory.millis() / 1000;
    let fraction = memory.millis() % 1000;
    let fraction = format!(".{fraction:03}");
    let bytes = format!("{whole}{}", fraction.trim_end_matches('0').trim_end_matches('.'));
    let min_kib = MIN_MEMORY_BYTES >> 10;
    Err(format!(
        "{field} {text:?} is {bytes} bytes, but a container needs at least {min_kib}Ki: {}",
        suggestion(text)
    ))
}

/// A common mistake is to leave out the `i` of `Mi`, or the whole suffix.
fn suggestion(text: &str) -> String {
    let digits = text.find(|letter: char| !letter.is_ascii_digit()).map_or(text, |end| &text[..end]);
    match digits.parse::<u32>() {
        Ok(mebibytes @ 1..=MAX_SUGGESTED_MEBIBYTES) => format!("did you mean \"{mebibytes}Mi\"?"),
        _ => "use a value such as \"128Mi\"".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use xebec_json::{Value, json};

    fn container(limits: Value, requests: Value) -> Value {
        json!({"name": "c", "resources": {"limits": limits, "requests": requests}})
    }

    #[test]
    fn container_without_cpu_request_gets_the_smallest_share() {
        let share = |limits, requests| {
            let container = Container::from(container(limits, requests));
            convert(container::RESOURCES.get(&container)).cpu_request_millis
        };
        assert_eq!(share(json!({}), json!({})), Some(0));
        assert_eq!(share(json!({"memory": "1Gi"}), json!({"cpu": "100m"})), Some(100));
        assert_eq!(share(json!({"cpu": "2"}), json!({})), Some(2000));
        let mut pod = Object::default();
        pod.set(&["spec"], json!({"containers": [container(json!({}), json!({}))]}));
        assert_eq!(pod_resources(&pod, None).cpu_request_millis, Some(0));
    }

    #[test]
    fn critical_pod_has_at_least_the_weight_of_one_core() {
        let weight = |class: &str, cpu: &str| {
            let containers = [container(json!({}), json!({"cpu": cpu}))];
            let mut pod = Object::default();
            pod.set(&["spec"], json!({"priorityClassName": class, "containers": containers}));
            pod_resources(&pod, None).cpu_request_millis
        };
        assert_eq!(weight("system-node-critical", "10m"), Some(1000));
        assert_eq!(weight("system-cluster-critical", "10m"), Some(1000));
        assert_eq!(weight("system-cluster-critical", "2"), Some(2000));
        assert_eq!(weight("", "10m"), Some(10));
    }

    #[test]
    fn too_small_memory_limit_is_refused_with_a_hint() {
        let check = |memory: &str| {
            let value = container(json!({"memory": memory}), json!({"memory": "1m"}));
            check_memory_limits(&Object::default(), &Container::from(value))
        };
        for memory in ["0", "64Ki", "128Mi", "128M", "134217728000m", "0.5Gi", "1e9", "nonsense"] {
            assert_eq!(check(memory), Ok(()), "{memory}");
        }
        let refused = ["128m", "500m", "1500m", "64", "0.5", "50k", "65535"];
        let output = refused.map(|memory| check(memory).expect_err(memory)).join("\n");
        expect![[r#"
            resources.limits.memory "128m" is 0.128 bytes, but a container needs at least 64Ki: did you mean "128Mi"?
            resources.limits.memory "500m" is 0.5 bytes, but a container needs at least 64Ki: did you mean "500Mi"?
            resources.limits.memory "1500m" is 1.5 bytes, but a container needs at least 64Ki: did you mean "1500Mi"?
            resources.limits.memory "64" is 64 bytes, but a container needs at least 64Ki: did you mean "64Mi"?
            resources.limits.memory "0.5" is 0.5 bytes, but a container needs at least 64Ki: use a value such as "128Mi"
            resources.limits.memory "50k" is 50000 bytes, but a container needs at least 64Ki: did you mean "50Mi"?
            resources.limits.memory "65535" is 65535 bytes, but a container needs at least 64Ki: use a value such as "128Mi""#]].assert_eq(&output);
        let mut pod = Object::default();
        pod.set(&["spec"], json!({"resources": {"limits": {"memory": "256m"}}}));
        let plain = Container::from(container(json!({}), json!({})));
        let error = super::check_memory_limits(&pod, &plain).expect_err("the pod-level limit is too low");
        assert!(error.starts_with("spec.resources.limits.memory \"256m\" is 0.256 bytes"), "{error}");
    }

    #[test]
    fn huge_limits_are_capped() {
        let limits = json!({"cpu": "1e15", "memory": "16Ei"});
        let found = convert(container::RESOURCES.get(&Container::from(container(limits, json!({})))));
        let largest = Some(i64::MAX.unsigned_abs());
        assert_eq!(
            (found.memory_limit_bytes, found.cpu_limit_millis),
            (largest, Some(1_000_000_000_000_000_000))
        );
    }

    #[test]
    fn container_without_a_limit_gets_that_of_its_pod() {
        let limits = json!({"cpu": "2", "memory": "1Gi", "hugepages-2Mi": "8Mi", "hugepages-1Gi": "1Gi"});
        let own = container(json!({"cpu": "1", "hugepages-2Mi": "2Mi"}), json!({}));
        let pod = Object::from_typed(&json!({"spec": {"containers": [], "resources": {"limits": limits}}}));
        let found = effective_resources(&pod, &own.into());
        assert_eq!((found.cpu_limit_millis, found.memory_limit_bytes), (Some(1000), Some(1 << 30)));
        let pages: Vec<u64> = found.huge_pages.iter().map(|pages| pages.limit_bytes).collect();
        assert_eq!(pages, [2 << 20, 1 << 30]);
    }

    #[test]
    fn pod_resources_include_sidecars() {
        let main = container(json!({"cpu": "500m", "memory": "256Mi"}), json!({"cpu": "100m"}));
        let mut sidecar = main.clone();
        sidecar["restartPolicy"] = "Always".into();
        let mut pod = Object::default();
        pod.set(&["spec"], json!({"containers": [main], "initContainers": [sidecar]}));
        let expected = Resources {
            cpu_request_millis: Some(200),
            cpu_limit_millis: Some(1000),
            memory_limit_bytes: Some(512 << 20),
            pids_limit: Some(4096),
            ..Resources::default()
        };
        assert_eq!(pod_resources(&pod, Some(4096)), expected);
    }
}
