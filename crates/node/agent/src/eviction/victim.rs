//! Chooses the pod to evict, and writes the message for its status. Pure: [`super::pod_usage`] measures the
//! pods.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_messages::eviction::low_on_resource;
use xebec_messages::oversized_claim::OversizedClaim;
use xebec_model::{Container, container, pod, resources};

use super::monitor::ResourceShortage;
use super::rank::{EvictionCandidate, ExcessUsage, rank};
use crate::config::eviction_signal::{EvictionSignal, StarvedResource};
use crate::pod::model::{EvictionCause, EvictionVictim};
use crate::pod::priority::{is_critical, priority};

/// Any pod has up to this much in its logs and writable layers.
const TRIVIAL_BYTES: i128 = 1 << 20;
const TRIVIAL_INODES: i128 = 100;
/// Beside an oversized claim, a pod matters if it uses one part in so many of the threshold.
const THRESHOLD_PARTS: i128 = 10;
/// The logs and temporary files of a pod that behaves stay below this.
const USUAL_BYTES: i128 = 64 << 20;
const USUAL_INODES: i128 = 10_000;

/// The usage of one resource by a pod, in total and by container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PodUsage {
    pub(crate) total: u64,
    pub(crate) containers: BTreeMap<String, u64>,
}

/// Chooses the first pod in the ranking that is not critical.
pub(crate) fn choose_victim(
    shortage: &ResourceShortage,
    mut candidates: Vec<EvictionCandidate>,
    max_grace_seconds: i64,
) -> Option<EvictionVictim> {
    rank(shortage.signal.resource(), &mut candidates);
    let chosen = candidates.into_iter().find(|candidate| !candidate.is_critical)?;
    let message = message(shortage, &chosen.excess_usage);
    let grace_seconds = chosen.grace_seconds.unwrap_or(i64::MAX).min(max_grace_seconds);
    let cause = match shortage.is_soft {
        true => EvictionCause::SoftThreshold { grace_seconds },
        false => EvictionCause::HardThreshold,
    };
    Some(EvictionVictim { uid: chosen.uid, name: chosen.name, message, cause })
}

/// Whether the eviction of a pod would free enough of the disk to be worth it. It never frees the files of a claim.
pub(crate) fn frees_room(
    shortage: &ResourceShortage,
    oversized: Option<&OversizedClaim>,
    pod: &EvictionCandidate,
) -> bool {
    let least = match shortage.signal {
        EvictionSignal::NodeFs => {
            let excess = oversized.map_or(0, OversizedClaim::excess_bytes);
            excess.min(shortage.threshold.value() / THRESHOLD_PARTS).max(TRIVIAL_BYTES)
        }
        EvictionSignal::NodeFsInodes => TRIVIAL_INODES,
        _ => 0,
    };
    pod.usage.is_none_or(|usage| usage >= least)
}

/// Whether a pod has a part in the shortage of a disk, and so goes before the kept data of deleted claims. It would take
/// their room too. No other pod is evicted to save that data.
pub(crate) fn fills_disk(shortage: &ResourceShortage, pod: &EvictionCandidate) -> bool {
    let part = shortage.threshold.value() / THRESHOLD_PARTS;
    let least = match shortage.signal {
        EvictionSignal::NodeFsInodes => part.clamp(TRIVIAL_INODES, USUAL_INODES),
        _ => part.clamp(TRIVIAL_BYTES, USUAL_BYTES),
    };
    !pod.is_critical && pod.usage.is_some_and(|usage| usage - pod.request >= least)
}

/// A pod with its request and usage.
pub(crate) fn eviction_candidate(
    pod: &Object,
    resource: StarvedResource,
    usage: Option<&PodUsage>,
) -> EvictionCandidate {
    let requests = resources::requests(pod);
    let request = match resource {
        StarvedResource::Memory => requests.memory_bytes,
        StarvedResource::EphemeralStorage => requests.other.get(resource.name()).copied().unwrap_or_default(),
        StarvedResource::Inodes | StarvedResource::Pids => 0,
    };
    EvictionCandidate {
        uid: pod.uid().to_owned(),
        name: format!("{}/{}", pod.namespace(), pod.name()),
        priority: priority(pod),
        is_critical: is_critical(pod),
        grace_seconds: pod::spec::TERMINATION_GRACE_PERIOD_SECONDS.find(pod),
        request,
        usage: usage.map(|usage| usage.total.into()),
        excess_usage: usage.map(|usage| excess_usage(pod, resource, usage)).unwrap_or_default(),
    }
}

/// The main containers and sidecars that exceed their requests. Inodes and process IDs have no requests.
fn excess_usage(pod: &Object, resource: StarvedResource, usage: &PodUsage) -> Vec<ExcessUsage> {
    if matches!(resource, StarvedResource::Inodes | StarvedResource::Pids) {
        return Vec::new();
    }
    let sidecars = pod::spec::INIT_CONTAINERS.get(pod).filter(|container| container::is_sidecar(container));
    let container_usage = |container: &Container| {
        let name = container::NAME.find(container)?;
        let usage = Quantity::from_bytes(i64::try_from(*usage.containers.get(name)?).unwrap_or(i64::MAX));
        let request = container::resources::REQUESTS.get(container).get(resource.name());
        let request = request.unwrap_or(Quantity::from_bytes(0));
        (usage > request).then(|| ExcessUsage { name: name.to_owned(), usage, request })
    };
    sidecars.chain(pod::spec::CONTAINERS.get(pod)).filter_map(container_usage).collect()
}

fn message(shortage: &ResourceShortage, excess_usage: &[ExcessUsage]) -> String {
    let ResourceShortage { signal, threshold, available, .. } = shortage;
    let resource = signal.resource().name();
    let mut message = low_on_resource(resource, threshold, available);
    for ExcessUsage { name, usage, request } in excess_usage {
        // Writing to a `String` cannot fail.
        let _ = write!(
            message,
            "Container {name} was using {usage}, request is {request}, has larger consumption of {resource}. "
        );
    }
    message
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;
    use crate::config::eviction_signal::EvictionSignal;

    const MIB: u64 = 1 << 20;

    fn pod(uid: &str, spec: Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["metadata"], json!({"uid": uid, "namespace": "default", "name": uid}));
        pod.set(&["spec"], spec);
        pod
    }

    fn container(name: &str, requests: Value) -> Value {
        json!({"name": name, "resources": {"requests": requests}})
    }

    fn pod_usage(containers: &[(&str, u64)]) -> PodUsage {
        let total = containers.iter().map(|(_, bytes)| bytes).sum();
        PodUsage {
            total,
            containers: containers.iter().map(|(name, bytes)| ((*name).to_owned(), *bytes)).collect(),
        }
    }

    fn shortage(signal: EvictionSignal, threshold: &str, available: &str) -> ResourceShortage {
        let quantity = |text| Quantity::parse(text).expect("a quantity");
        ResourceShortage {
            signal,
            threshold: quantity(threshold),
            available: quantity(available),
            is_soft: false,
        }
    }

    fn chosen(shortage: &ResourceShortage, pods: &[(Object, Option<PodUsage>)]) -> String {
        let to_candidate = |(pod, pod_usage): &(Object, Option<PodUsage>)| {
            eviction_candidate(pod, shortage.signal.resource(), pod_usage.as_ref())
        };
        match choose_victim(shortage, pods.iter().map(to_candidate).collect(), 0) {
            Some(victim) => format!("{}: {}\n", victim.name, victim.message),
            None => "no victim\n".to_owned(),
        }
    }

    #[test]
    fn message_is_that_of_the_kubelet() {
        let mut sidecar = container("log", json!({"memory": "1Mi", "ephemeral-storage": "1G"}));
        sidecar["restartPolicy"] = "Always".into();
        let spec = json!({
            "initContainers": [sidecar, container("once", json!({}))],
            "containers": [container("web", json!({"memory": "64M"})), container("quiet", json!({"memory": "1Gi"}))],
        });
        let pod_usage =
            pod_usage(&[("log", 2 * MIB), ("once", MIB), ("web", 100 * MIB + 1024), ("quiet", 500 * MIB)]);
        let pods = [(pod("a", spec), Some(pod_usage))];
        let output = [
            shortage(EvictionSignal::Memory, "100Mi", "95784Ki"),
            shortage(EvictionSignal::NodeFs, "4Gi", "1Gi"),
            shortage(EvictionSignal::ImageFsInodes, "16k", "12345"),
            shortage(EvictionSignal::Pids, "1638", "7"),
        ]
        .map(|shortage| chosen(&shortage, &pods))
        .concat();
        expect![[r#"
            default/a: The node was low on resource: memory. Threshold quantity: 100Mi, available: 95784Ki. Container log was using 2Mi, request is 1Mi, has larger consumption of memory. Container web was using 102401Ki, request is 64M, has larger consumption of memory. 
            default/a: The node was low on resource: ephemeral-storage. Threshold quantity: 4Gi, available: 1Gi. Container web was using 102401Ki, request is 0, has larger consumption of ephemeral-storage. Container quiet was using 500Mi, request is 0, has larger consumption of ephemeral-storage. 
            default/a: The node was low on resource: inodes. Threshold quantity: 16k, available: 12345. 
            default/a: The node was low on resource: pids. Threshold quantity: 1638, available: 7. 
        "#]]
        .assert_eq(&output);
    }

    #[test]
    fn only_a_pod_that_fills_the_disk_goes_before_kept_data() {
        let fills = |shortage: &ResourceShortage, usage: u64, request: u64, is_critical| {
            let usage = Some(usage.into());
            let pod = EvictionCandidate { usage, request: request.into(), is_critical, ..Default::default() };
            fills_disk(shortage, &pod)
        };
        let large = shortage(EvictionSignal::NodeFs, "10Gi", "9Gi");
        assert!(fills(&large, 300 * MIB, 0, false));
        assert!(!fills(&large, 50 * MIB, 0, false), "logs");
        assert!(!fills(&large, 300 * MIB, 1024 * MIB, false), "within its request");
        assert!(!fills(&large, 300 * MIB, 0, true), "it is never evicted");
        assert!(fills(&shortage(EvictionSignal::NodeFs, "20Mi", "1Mi"), 5 * MIB, 0, false));
        let inodes = shortage(EvictionSignal::NodeFsInodes, "1M", "7");
        assert_eq!([500, 20_000].map(|usage| fills(&inodes, usage, 0, false)), [false, true]);
    }

    #[test]
    fn pods_within_requests_go_last_and_critical_pods_never() {
        let pod_with = |uid: &str, requests: Value, class: &str| {
            pod(uid, json!({"containers": [container("web", requests)], "priorityClassName": class}))
        };
        let modest =
            (pod_with("modest", json!({"memory": "1Gi"}), ""), Some(pod_usage(&[("web", 900 * MIB)])));
        let greedy = (pod_with("greedy", json!({}), ""), Some(pod_usage(&[("web", MIB)])));
        let proxy = (pod_with("proxy", json!({}), "system-node-critical"), None);
        let dns =
            (pod_with("dns", json!({}), "system-cluster-critical"), Some(pod_usage(&[("web", 5000 * MIB)])));
        let memory = shortage(EvictionSignal::Memory, "100Mi", "1Mi");
        let output = [
            vec![modest.clone(), dns.clone(), greedy, proxy.clone()],
            vec![proxy.clone(), modest, dns.clone()],
            vec![dns, proxy],
            vec![],
        ]
        .map(|pods| chosen(&memory, &pods))
        .concat();
        expect![[r#"
            default/greedy: The node was low on resource: memory. Threshold quantity: 100Mi, available: 1Mi. Container web was using 1Mi, request is 0, has larger consumption of memory. 
            default/modest: The node was low on resource: memory. Threshold quantity: 100Mi, available: 1Mi. 
            no victim
            no victim
        "#]]
        .assert_eq(&output);
    }
}
