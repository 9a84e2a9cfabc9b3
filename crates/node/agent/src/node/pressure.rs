//! Node pressure: shortages of memory, disk or process IDs. The node reports them as conditions, and the
//! leader turns these into taints that keep new pods away. [`crate::eviction`] detects the pressure.

use xebec_model::ConditionStatus::{self, False, True};

use crate::config::eviction_signal::{EvictionSignal, StarvedResource};

/// A kind of pressure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PressureKind {
    Memory,
    Disk,
    Pids,
}

impl EvictionSignal {
    /// The node condition of this signal.
    pub(crate) fn kind(self) -> PressureKind {
        match self.resource() {
            StarvedResource::Memory => PressureKind::Memory,
            StarvedResource::EphemeralStorage | StarvedResource::Inodes => PressureKind::Disk,
            StarvedResource::Pids => PressureKind::Pids,
        }
    }
}

/// The current pressure of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodePressure {
    memory: bool,
    disk: bool,
    pids: bool,
}

impl FromIterator<PressureKind> for NodePressure {
    fn from_iter<T: IntoIterator<Item = PressureKind>>(kinds: T) -> Self {
        let mut pressure = Self::default();
        for kind in kinds {
            match kind {
                PressureKind::Memory => pressure.memory = true,
                PressureKind::Disk => pressure.disk = true,
                PressureKind::Pids => pressure.pids = true,
            }
        }
        pressure
    }
}

/// A condition of the node's status, without its times.
#[derive(Clone, Copy)]
pub(crate) struct NodeCondition<'a> {
    pub(crate) kind: &'static str,
    pub(crate) status: ConditionStatus,
    pub(crate) reason: &'static str,
    pub(crate) message: &'a str,
}

impl NodePressure {
    /// The types of the conditions that are true.
    pub(crate) fn names(self) -> Vec<&'static str> {
        let all = [("MemoryPressure", self.memory), ("DiskPressure", self.disk), ("PIDPressure", self.pids)];
        all.into_iter().filter(|(_, is_true)| *is_true).map(|(name, _)| name).collect()
    }

    pub(crate) fn is_memory_only(self) -> bool {
        self == Self::from_iter([PressureKind::Memory])
    }

    /// All conditions for the node's status.
    pub(crate) fn conditions(self) -> [NodeCondition<'static>; 4] {
        let pick = |under_pressure: bool, yes: NodeCondition<'static>, no: NodeCondition<'static>| {
            if under_pressure { yes } else { no }
        };
        [
            pick(
                self.memory,
                NodeCondition {
                    kind: "MemoryPressure",
                    status: True,
                    reason: "KubeletHasInsufficientMemory",
                    message: "kubelet has insufficient memory available",
                },
                NodeCondition {
                    kind: "MemoryPressure",
                    status: False,
                    reason: "KubeletHasSufficientMemory",
                    message: "kubelet has sufficient memory available",
                },
            ),
            pick(
                self.disk,
                NodeCondition {
                    kind: "DiskPressure",
                    status: True,
                    reason: "KubeletHasDiskPressure",
                    message: "kubelet has disk pressure",
                },
                NodeCondition {
                    kind: "DiskPressure",
                    status: False,
                    reason: "KubeletHasNoDiskPressure",
                    message: "kubelet has no disk pressure",
                },
            ),
            pick(
                self.pids,
                NodeCondition {
                    kind: "PIDPressure",
                    status: True,
                    reason: "KubeletHasInsufficientPID",
                    message: "kubelet has insufficient PID available",
                },
                NodeCondition {
                    kind: "PIDPressure",
                    status: False,
                    reason: "KubeletHasSufficientPID",
                    message: "kubelet has sufficient PID available",
                },
            ),
            NodeCondition {
                kind: "Ready",
                status: True,
                reason: "KubeletReady",
                message: "kubelet is posting ready status",
            },
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pressure_sets_conditions() {
        let under_pressure = NodePressure::from_iter([PressureKind::Disk]);
        let output: Vec<String> = under_pressure
            .conditions()
            .iter()
            .map(|NodeCondition { kind, status, reason, .. }| format!("{kind} {status} {reason}"))
            .collect();
        assert_eq!(
            output,
            [
                "MemoryPressure False KubeletHasSufficientMemory",
                "DiskPressure True KubeletHasDiskPressure",
                "PIDPressure False KubeletHasSufficientPID",
                "Ready True KubeletReady",
            ]
        );
        assert_eq!(
            NodePressure::from_iter([PressureKind::Pids, PressureKind::Memory]).names(),
            ["MemoryPressure", "PIDPressure"]
        );
        assert!(
            NodePressure::from_iter([PressureKind::Memory]).is_memory_only()
                && !under_pressure.is_memory_only()
        );
    }
}
