//! The `[system_reserved]` section of the configuration: what the host keeps for everything that is not a
//! pod. The default is nothing, as in the kubelet.

use serde::Deserialize;
use xebec_apimachinery::quantity::Quantity;

use super::capacity::NodeResources;

/// A smaller reservation of memory or disk lacks its unit, or has `m` for `Mi`.
const MIN_RESERVED_BYTES: u64 = 1_000_000;

/// The resources that pods do not get.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct SystemReserved {
    cpu: ReservedMillis,
    memory: ReservedBytes,
    ephemeral_storage: ReservedBytes,
}

impl SystemReserved {
    /// What is left of a host for its pods.
    pub(crate) fn subtract_from(self, host: NodeResources) -> NodeResources {
        NodeResources {
            cpu_millis: host.cpu_millis.saturating_sub(self.cpu.0),
            memory_bytes: host.memory_bytes.saturating_sub(self.memory.0),
            disk_bytes: host.disk_bytes.map(|bytes| bytes.saturating_sub(self.ephemeral_storage.0)),
        }
    }

    /// The reserved CPU, rounded up to whole ones.
    pub(crate) fn whole_cpus(self) -> usize {
        usize::try_from(self.cpu.0.div_ceil(1000)).unwrap_or(usize::MAX)
    }

    pub(crate) fn has_memory(self) -> bool {
        self.memory.0 > 0
    }

    /// The first key whose reservation leaves nothing allocatable.
    pub(crate) fn exhausted_key(self, allocatable: NodeResources) -> Option<&'static str> {
        let all = [
            ("cpu", self.cpu.0, Some(allocatable.cpu_millis)),
            ("memory", self.memory.0, Some(allocatable.memory_bytes)),
            ("ephemeral-storage", self.ephemeral_storage.0, allocatable.disk_bytes),
        ];
        all.into_iter().find(|(_, reserved, left)| *reserved > 0 && *left == Some(0)).map(|(key, ..)| key)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
struct ReservedMillis(u64);

impl TryFrom<String> for ReservedMillis {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let millis = Quantity::parse(&text).map_err(|error| error.to_string())?.millis();
        let millis = u64::try_from(millis).ok();
        millis.map(Self).ok_or_else(|| format!("{text:?} is out of range: use an amount such as \"500m\""))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
struct ReservedBytes(u64);

impl TryFrom<String> for ReservedBytes {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let bytes = Quantity::parse(&text).map_err(|error| error.to_string())?.value();
        let bytes = u64::try_from(bytes).ok().filter(|bytes| !(1..MIN_RESERVED_BYTES).contains(bytes));
        bytes.map(Self).ok_or_else(|| format!("{text:?} is out of range: use an amount such as \"512Mi\""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: NodeResources =
        NodeResources { cpu_millis: 2000, memory_bytes: 4 << 30, disk_bytes: Some(10 << 30) };

    fn parse(text: &str) -> SystemReserved {
        toml::from_str(text).expect("a valid section")
    }

    #[test]
    fn only_configured_amounts_are_reserved() {
        assert_eq!(parse("").subtract_from(HOST).to_json(), HOST.to_json());
        let reserved = parse("cpu = '0.5'\nmemory = '1Gi'\nephemeral-storage = '2Gi'");
        assert_eq!(
            reserved.subtract_from(HOST).to_json().to_string(),
            r#"{"cpu":"1500m","ephemeral-storage":"8388608Ki","memory":"3145728Ki","pods":"110"}"#
        );
    }

    #[test]
    fn reservation_of_everything_is_found() {
        let keys = ["cpu = '1999m'", "cpu = '500'", "memory = '4Gi'", "ephemeral-storage = '1Ti'"]
            .map(parse)
            .map(|reserved| reserved.exhausted_key(reserved.subtract_from(HOST)));
        assert_eq!(keys, [None, Some("cpu"), Some("memory"), Some("ephemeral-storage")]);
    }
}
