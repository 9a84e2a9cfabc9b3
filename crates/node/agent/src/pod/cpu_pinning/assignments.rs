//! Decides which CPUs belong to which container, by the rules of the kubelet's static policy. Pure.
//!
//! No CPU belongs to two pods, and the reserved ones belong to none.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::resources::{container_requests, qos_class};
use xebec_model::{Container, QosClass, container, pod};

use crate::node::cpu_topology::{CpuSet, CpuTopology};

/// The exclusive CPUs of one pod, by container name.
pub(super) type PodCpus = BTreeMap<String, CpuSet>;

/// The exclusive CPUs on a node.
#[derive(Debug)]
pub(super) struct CpuAssignments {
    topology: CpuTopology,
    /// The CPUs that can become exclusive.
    assignable: CpuSet,
    /// By pod UID.
    pub(super) pods: BTreeMap<String, PodCpus>,
}

impl CpuAssignments {
    /// Continues with the assignments of an earlier agent, unless their CPUs are now gone or reserved.
    pub(super) fn new(topology: CpuTopology, reserved: usize, mut pods: BTreeMap<String, PodCpus>) -> Self {
        let all = topology.cpus();
        let assignable = &all - &topology.choose(&all, reserved);
        pods.retain(|_, containers| containers.values().all(|cpus| cpus.is_subset(&assignable)));
        Self { topology, assignable, pods }
    }

    /// The CPUs on which a container runs: its own, or all that are nobody's.
    pub(super) fn cpus_of(&self, pod_uid: &str, container: &str) -> CpuSet {
        let own = self.pods.get(pod_uid).and_then(|containers| containers.get(container));
        own.cloned().unwrap_or_else(|| &self.topology.cpus() - &self.exclusive())
    }

    /// Whether the pod has a claim to CPUs that it has not got yet.
    pub(super) fn lacks_cpus(&self, pod: &Object) -> bool {
        !self.pods.contains_key(pod.uid()) && !exclusive_requests(pod).is_empty()
    }

    /// Chooses the CPUs of all containers of a pod. Later containers reuse those of init containers, so the
    /// pod takes no more than the scheduler has counted.
    ///
    /// # Errors
    /// Too few CPUs are free.
    pub(super) fn choose(&self, pod: &Object) -> Result<PodCpus, String> {
        let mut free = &self.assignable - &self.exclusive();
        let mut reusable = CpuSet::new();
        let mut chosen = PodCpus::new();
        for ExclusiveRequest { container, count, is_init } in exclusive_requests(pod) {
            let mut cpus = self.topology.choose(&reusable, count);
            cpus.append(&mut self.topology.choose(&free, count - cpus.len()));
            if cpus.len() < count {
                return Err(format!(
                    "not enough cpus available to satisfy request: requested={count}, available={}",
                    cpus.len()
                ));
            }
            free = &free - &cpus;
            reusable = if is_init { &reusable | &cpus } else { &reusable - &cpus };
            chosen.insert(container.to_owned(), cpus);
        }
        Ok(chosen)
    }

    fn exclusive(&self) -> CpuSet {
        self.pods.values().flat_map(BTreeMap::values).flatten().copied().collect()
    }
}

/// A container's claim to CPUs of its own.
#[derive(PartialEq, Eq)]
pub(crate) struct ExclusiveRequest<'a> {
    container: &'a str,
    count: usize,
    /// The container ends before the next one starts.
    is_init: bool,
}

/// The containers that request whole CPUs, in the order of their start. Only Guaranteed pods without
/// resources of their own have any.
pub(crate) fn exclusive_requests(pod: &Object) -> Vec<ExclusiveRequest<'_>> {
    let has_own = pod::spec::resources::REQUESTS.is_set(pod) || pod::spec::resources::LIMITS.is_set(pod);
    if has_own || qos_class(pod) != QosClass::Guaranteed {
        return Vec::new();
    }
    let init =
        pod::spec::INIT_CONTAINERS.get(pod).map(|container| (container, !container::is_sidecar(container)));
    let all = init.chain(pod::spec::CONTAINERS.get(pod).map(|container| (container, false)));
    all.filter_map(|(container, is_init)| {
        Some(ExclusiveRequest {
            container: container::NAME.find(container)?,
            count: whole_cpus(container)?,
            is_init,
        })
    })
    .collect()
}

fn whole_cpus(container: &Container) -> Option<usize> {
    let millis = container_requests(container).cpu_millis;
    if millis % 1000 == 0 { usize::try_from(millis / 1000).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;
    use crate::tests::fake_sysfs;

    fn assignments(stored: BTreeMap<String, PodCpus>) -> CpuAssignments {
        let dir = tempfile::tempdir().expect("a folder");
        fake_sysfs::write_cpus(dir.path());
        CpuAssignments::new(CpuTopology::read(dir.path(), None), 1, stored)
    }

    fn container(name: &str, cpu: &str) -> Value {
        json!({"name": name, "resources": {"limits": {"cpu": cpu, "memory": "1Gi"}}})
    }

    #[test]
    fn whole_cpus_of_guaranteed_pods_are_exclusive() {
        let mut sidecar = container("sidecar", "1");
        sidecar["restartPolicy"] = "Always".into();
        let own = json!({"limits": {"cpu": "1", "memory": "1Gi"}});
        let output = [
            json!({"containers": [container("a", "2"), container("b", "1500m")]}),
            json!({"containers": [container("a", "2"), {"name": "burstable"}]}),
            json!({"containers": [container("a", "1")], "resources": own}),
            json!({"initContainers": [sidecar, container("init", "6")], "containers": [container("a", "4")]}),
            json!({"containers": [container("a", "8")]}),
        ]
        .map(|spec| {
            let mut pod = Object::default();
            pod.set(&["spec"], spec);
            format!("{:?}\n", assignments(BTreeMap::new()).choose(&pod))
        });
        expect![[r#"
            Ok({"a": {1, 5}})
            Ok({})
            Ok({})
            Ok({"a": {2, 3, 6, 7}, "init": {1, 2, 3, 5, 6, 7}, "sidecar": {4}})
            Err("not enough cpus available to satisfy request: requested=8, available=7")
        "#]]
        .assert_eq(&output.concat());
    }

    #[test]
    fn stored_assignments_of_reserved_or_missing_cpus_are_dropped() {
        let stored = [("reserved", 0), ("valid", 1), ("offline", 8)]
            .map(|(uid, cpu)| (uid.to_owned(), PodCpus::from([("a".to_owned(), CpuSet::from([cpu]))])));
        assert_eq!(assignments(stored.into()).pods.into_keys().collect::<Vec<_>>(), ["valid"]);
    }
}
