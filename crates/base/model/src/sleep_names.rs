//! The names by which the API shows that a workload sleeps. The manual fixes them. The rules are in `xebec-sleep`.

use xebec_apimachinery::object::Object;

use crate::condition;

/// The annotation of a Deployment or StatefulSet with the time without a connection after which it sleeps.
pub const SLEEP_AFTER: &str = "xebec.io/sleep-after";
/// The condition that says whether a workload sleeps.
pub const ASLEEP: &str = "xebec.io/Asleep";
/// The reason of an autoscaler's condition `ScalingActive` while its target sleeps.
pub const TARGET_ASLEEP: &str = "TargetAsleep";
/// The reason of the warning that a workload stays awake.
pub const CANNOT_SLEEP: &str = "CannotSleep";
/// The reason of the warning that some clients of a workload neither wake it nor keep it awake.
pub const CANNOT_WAKE: &str = "CannotWake";

/// Whether a workload is asleep or waking.
#[must_use]
pub fn is_asleep(workload: &Object) -> bool {
    condition::is_true(workload, ASLEEP)
}
