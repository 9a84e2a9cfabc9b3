//! The `[system_reserved]` section of the configuration: what the host keeps for everything that is not a
//! pod. The default is nothing, as in the kubelet.

use serde::Deserialize;
use xebec_apimachinery::quantity::Quantity;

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
    pub(crate) fn cpu_millis(self) -> u64 {
        self.cpu.0
    }

    pub(crate) fn memory_bytes(self) -> u64 {
        self.memory.0
    }

    pub(crate) fn disk_bytes(self) -> u64 {
        self.ephemeral_storage.0
    }

    /// The reserved CPU, rounded up to whole ones.
    pub(crate) fn whole_cpus(self) -> usize {
        usize::try_from(self.cpu.0.div_ceil(1000)).unwrap_or(usize::MAX)
    }

    pub(crate) fn has_memory(self) -> bool {
        self.memory.0 > 0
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
