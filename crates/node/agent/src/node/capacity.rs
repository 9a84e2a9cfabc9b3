//! The resources of a node, and the part that pods may request. The rest is reserved, so that pods within
//! their requests do not put the node under pressure.

use std::collections::BTreeMap;

use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_runtime::NodeLimits;

use super::host_resources::HostMonitor;
use super::huge_pages;
use super::meminfo::total_memory_bytes;
use crate::config::AgentConfig;
use crate::config::eviction_signal::EvictionSignal;
use crate::config::eviction_thresholds::EvictionConfig;
use crate::config::system_reserved::SystemReserved;
use crate::error::AgentError;

/// The maximum number of pods on a node.
pub(crate) const MAX_PODS: u32 = 110;
/// Its key in a list of resources.
pub(super) const POD_COUNT_RESOURCE: &str = "pods";

/// The resources of a host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeResources {
    pub(crate) cpu_millis: u64,
    pub(crate) memory_bytes: u64,
    /// The size of the data folder's disk, if it is known.
    pub(crate) disk_bytes: Option<u64>,
}

impl NodeResources {
    /// The resources in the format of the node's status.
    pub(crate) fn to_json(self) -> Value {
        let always = [
            ("cpu", Quantity::from_millis(signed(self.cpu_millis)).to_string()),
            ("memory", kibibytes(self.memory_bytes)),
            (POD_COUNT_RESOURCE, MAX_PODS.to_string()),
        ];
        let disk = self.disk_bytes.map(|bytes| ("ephemeral-storage", kibibytes(bytes)));
        always.into_iter().chain(disk).collect()
    }

    /// The amount of a resource such as `cpu`; zero if it is unknown.
    pub(crate) fn amount(self, resource: &str) -> Quantity {
        match resource {
            "cpu" => Quantity::from_millis(signed(self.cpu_millis)),
            "memory" => Quantity::from_bytes(signed(self.memory_bytes)),
            "ephemeral-storage" => Quantity::from_bytes(signed(self.disk_bytes.unwrap_or_default())),
            _ => Quantity::from_value(0),
        }
    }

    /// The resources without the system's part and the amounts that must stay available.
    fn allocatable(self, reserved: SystemReserved, eviction: &EvictionConfig) -> Self {
        let left = reserved.subtract_from(self);
        let above_threshold =
            |signal, left: u64, all| left.saturating_sub(eviction.reserved_amount(signal, all));
        let disk = left.disk_bytes.zip(self.disk_bytes);
        Self {
            memory_bytes: above_threshold(EvictionSignal::Memory, left.memory_bytes, self.memory_bytes),
            disk_bytes: disk.map(|(left, all)| above_threshold(EvictionSignal::NodeFs, left, all)),
            ..left
        }
    }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn kibibytes(bytes: u64) -> String {
    format!("{}Ki", bytes >> 10)
}

/// Reads the node's capacity from the host.
#[derive(Clone)]
pub(crate) struct CapacityReader {
    host: HostMonitor,
    reserved: SystemReserved,
    eviction: EvictionConfig,
}

impl CapacityReader {
    pub(crate) fn new(config: &AgentConfig, host: &HostMonitor) -> Self {
        Self { host: host.clone(), reserved: config.system_reserved, eviction: config.eviction.clone() }
    }

    /// All resources of the host.
    pub(crate) fn capacity(&self) -> NodeResources {
        NodeResources {
            cpu_millis: (self.host.count_cpus)() as u64 * 1000,
            memory_bytes: total_memory_bytes(),
            disk_bytes: self.host.measure().get(&EvictionSignal::NodeFs).map(|disk| disk.capacity),
        }
    }

    /// The resources that pods may request. Huge pages are not available as ordinary memory.
    pub(crate) fn allocatable(&self) -> NodeResources {
        let left = self.capacity().allocatable(self.reserved, &self.eviction);
        let memory_bytes = left.memory_bytes.saturating_sub(self.huge_pages().values().sum());
        NodeResources { memory_bytes, ..left }
    }

    /// The bytes of the host's huge pages, by page size. Pods may request all of them.
    pub(crate) fn huge_pages(&self) -> BTreeMap<u64, u64> {
        huge_pages::read_pools(&self.host.sysfs)
    }

    /// The lists `capacity` and `allocatable` of the node's status.
    pub(crate) fn status_lists(&self) -> [Value; 2] {
        let mut lists = [self.capacity().to_json(), self.allocatable().to_json()];
        for (page_size_bytes, pool_bytes) in self.huge_pages() {
            let (name, amount) = huge_pages::status_entry(page_size_bytes, pool_bytes);
            lists.iter_mut().for_each(|list| list[&name] = amount.as_str().into());
        }
        lists
    }

    /// The limits of all pods together. They exceed the allocatable memory by the eviction threshold, so
    /// that the agent can act before the kernel does.
    ///
    /// # Errors
    /// [`AgentError::Reservation`] if no pod could run.
    pub(crate) fn node_limits(&self) -> Result<NodeLimits, AgentError> {
        let capacity = self.capacity();
        if let Some(key) = self.reserved.exhausted_key(self.allocatable()) {
            return Err(AgentError::Reservation { key, capacity: capacity.to_json()[key].to_string() });
        }
        let NodeResources { cpu_millis, memory_bytes, .. } = self.reserved.subtract_from(capacity);
        Ok(NodeLimits { cpu_millis, memory_bytes })
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn allocatable_excludes_the_eviction_thresholds() {
        let host = NodeResources { cpu_millis: 4000, memory_bytes: 1000 << 20, disk_bytes: Some(50 << 30) };
        let configured = |text: &str| toml::from_str::<EvictionConfig>(text).expect("a configuration");
        let none = SystemReserved::default();
        let reserved = toml::from_str("memory = '400Mi'").expect("a section");
        let all = [
            host,
            host.allocatable(none, &EvictionConfig::default()),
            host.allocatable(
                none,
                &configured("[hard]\n\"memory.available\" = \"0%\"\n\"nodefs.available\" = \"1Gi\"\n"),
            ),
            host.allocatable(none, &configured("[hard]\n\"memory.available\" = \"2Ti\"\n")),
            NodeResources { disk_bytes: None, ..host }.allocatable(none, &EvictionConfig::default()),
            host.allocatable(reserved, &configured("[hard]\n\"memory.available\" = \"10%\"\n")),
        ];
        let output: String = all.iter().map(|resources| format!("{}\n", resources.to_json())).collect();
        expect![[r#"
            {"cpu":"4","ephemeral-storage":"52428800Ki","memory":"1024000Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"47185920Ki","memory":"921600Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"51380224Ki","memory":"1024000Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"47185920Ki","memory":"0Ki","pods":"110"}
            {"cpu":"4","memory":"921600Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"47185920Ki","memory":"512000Ki","pods":"110"}
        "#]]
        .assert_eq(&output);
    }
}
