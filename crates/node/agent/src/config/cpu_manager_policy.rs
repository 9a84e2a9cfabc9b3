//! The key `cpu_manager_policy` of a node's configuration.

use serde::Deserialize;

use super::system_reserved::SystemReserved;

/// Whether containers can get CPUs of their own. The names are those of the kubelet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CpuManagerPolicy {
    /// Every container runs on every CPU.
    #[default]
    None,
    /// Containers of Guaranteed pods that request whole CPUs get them for themselves.
    Static,
}

impl CpuManagerPolicy {
    /// Checks that the other containers always keep a CPU.
    pub(crate) fn check(self, reserved: SystemReserved) -> Result<(), String> {
        if self == Self::Static && reserved.whole_cpus() == 0 {
            let advice = "also set system_reserved.cpu, such as \"500m\", so that one CPU stays shared";
            return Err(format!("cpu_manager_policy = \"static\": {advice}"));
        }
        Ok(())
    }
}
