//! Decides whether a status condition is good or bad. `Ready` is good if True, `MemoryPressure` is good if
//! False. Unknown condition types have no verdict.

use xebec_model::ConditionStatus;

/// Conditions that are good if True.
const GOOD_WHEN_TRUE: &[&str] = &[
    "Accepted",
    "Approved",
    "Available",
    "Complete",
    "ContainersReady",
    "DisruptionAllowed",
    "Established",
    "Initialized",
    "NamesAccepted",
    "PodReadyToStartContainers",
    "PodScheduled",
    "Programmed",
    "Progressing",
    "Ready",
    "SuccessCriteriaMet",
];
/// Conditions that are good if False.
const GOOD_WHEN_FALSE: &[&str] = &[
    "Denied",
    "DiskPressure",
    "DisruptionTarget",
    "Failed",
    "FailureTarget",
    "MemoryPressure",
    "NamespaceContentRemaining",
    "NamespaceDeletionContentFailure",
    "NamespaceDeletionDiscoveryFailure",
    "NamespaceDeletionGroupVersionParsingFailure",
    "NamespaceFinalizersRemaining",
    "NetworkTestFailed",
    "NetworkUnavailable",
    "PIDPressure",
    "ReplicaFailure",
];

/// Returns whether the status is good, or `None` for unknown condition types.
pub fn is_good(kind: &str, status: &str) -> Option<bool> {
    let good = if GOOD_WHEN_TRUE.contains(&kind) {
        ConditionStatus::True
    } else if GOOD_WHEN_FALSE.contains(&kind) {
        ConditionStatus::False
    } else {
        return None;
    };
    // `Unknown` is bad for every condition: a node without heartbeats reports it for all of them.
    Some(status == good.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn false_is_good_for_pressure_and_bad_for_readiness() {
        assert_eq!(
            (is_good("MemoryPressure", "False"), is_good("MemoryPressure", "True")),
            (Some(true), Some(false))
        );
        assert_eq!((is_good("Ready", "False"), is_good("Ready", "True")), (Some(false), Some(true)));
        assert_eq!(
            (is_good("DiskPressure", "Unknown"), is_good("example.com/Odd", "True")),
            (Some(false), None)
        );
    }
}
