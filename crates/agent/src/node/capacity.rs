//! The resources of a node, and the part that pods may request. The rest is reserved, so that pods within
//! their requests do not put the node under pressure.

use serde_json::{Value, json};

use super::eviction_signal::EvictionSignal;
use super::eviction_thresholds::EvictionConfig;
use super::host_resources::HostMonitor;
use super::meminfo::total_memory_bytes;

/// The maximum number of pods on a node.
const MAX_PODS: u32 = 110;

/// The resources of a host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeResources {
    pub(crate) cpus: usize,
    pub(crate) memory_bytes: u64,
    /// The size of the data folder's disk, if it is known.
    pub(crate) disk_bytes: Option<u64>,
}

impl NodeResources {
    /// The resources in the format of the node's status.
    pub(crate) fn to_json(self) -> Value {
        let mut resources = json!({
            "cpu": self.cpus.to_string(),
            "memory": kibibytes(self.memory_bytes),
            "pods": MAX_PODS.to_string(),
        });
        if let Some(bytes) = self.disk_bytes {
            resources["ephemeral-storage"] = kibibytes(bytes).into();
        }
        resources
    }

    /// The resources without the amounts that must stay available.
    pub(crate) fn allocatable(self, eviction: &EvictionConfig) -> Self {
        let unreserved = |signal, all: u64| all.saturating_sub(eviction.reserved_amount(signal, all));
        Self {
            memory_bytes: unreserved(EvictionSignal::Memory, self.memory_bytes),
            disk_bytes: self.disk_bytes.map(|all| unreserved(EvictionSignal::NodeFs, all)),
            ..self
        }
    }
}

fn kibibytes(bytes: u64) -> String {
    format!("{}Ki", bytes >> 10)
}

/// The limits that the downward API reports for containers that set none.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DefaultLimits {
    pub(crate) cpu_millis: i64,
    pub(crate) memory_bytes: i64,
}

/// Reads the node's capacity from the host.
#[derive(Clone)]
pub(crate) struct CapacityReader {
    pub(crate) host: HostMonitor,
    pub(crate) eviction: EvictionConfig,
}

impl CapacityReader {
    /// All resources of the host.
    pub(crate) fn capacity(&self) -> NodeResources {
        NodeResources {
            cpus: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: total_memory_bytes(),
            disk_bytes: self.host.measure().get(&EvictionSignal::NodeFs).map(|disk| disk.capacity),
        }
    }

    /// The resources that pods may request.
    pub(crate) fn allocatable(&self) -> NodeResources {
        self.capacity().allocatable(&self.eviction)
    }

    /// The resources that containers without limits may use.
    pub(crate) fn default_limits(&self) -> DefaultLimits {
        let NodeResources { cpus, memory_bytes, .. } = self.allocatable();
        let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        DefaultLimits { cpu_millis: signed(cpus as u64 * 1000), memory_bytes: signed(memory_bytes) }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn allocatable_excludes_the_eviction_thresholds() {
        let host = NodeResources { cpus: 4, memory_bytes: 1000 << 20, disk_bytes: Some(50 << 30) };
        let configured = |text: &str| toml::from_str::<EvictionConfig>(text).expect("a configuration");
        let all = [
            host,
            host.allocatable(&EvictionConfig::default()),
            host.allocatable(&configured(
                "[hard]\n\"memory.available\" = \"0%\"\n\"nodefs.available\" = \"1Gi\"\n",
            )),
            host.allocatable(&configured("[hard]\n\"memory.available\" = \"2Ti\"\n")),
            NodeResources { disk_bytes: None, ..host }.allocatable(&EvictionConfig::default()),
        ];
        let output: String = all.iter().map(|resources| format!("{}\n", resources.to_json())).collect();
        expect![[r#"
            {"cpu":"4","ephemeral-storage":"52428800Ki","memory":"1024000Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"47185920Ki","memory":"921600Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"51380224Ki","memory":"1024000Ki","pods":"110"}
            {"cpu":"4","ephemeral-storage":"47185920Ki","memory":"0Ki","pods":"110"}
            {"cpu":"4","memory":"921600Ki","pods":"110"}
        "#]]
        .assert_eq(&output);
    }
}
