//! Functions on pods for the controllers that manage them: readiness, availability, and creation
//! from a template.

use std::time::Duration;

use jiff::Timestamp;
use xebec_admission::disruption;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::pod::{is_ready, is_terminal};
use xebec_model::{condition, pod};

use crate::conditions;
use crate::hash::{Fnv, suffix};
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;

/// The minimum age at which a failed pod is replaced.
const FAILED_POD_DELAY: Duration = Duration::from_secs(10);

/// How long a failed pod still stays, so that pods that fail at once are not replaced in a tight loop.
pub(crate) fn replacement_delay(pod: &Object, now: Timestamp) -> Option<Duration> {
    let created = metadata::CREATION_TIMESTAMP.find(pod).unwrap_or(now);
    let age = Duration::try_from(now.duration_since(created)).unwrap_or_default();
    FAILED_POD_DELAY.checked_sub(age).filter(|wait| !wait.is_zero())
}

/// The time since which a pod is ready.
pub(crate) fn ready_since(pod: &Object) -> Option<Timestamp> {
    if !is_ready(pod) {
        return None;
    }
    conditions::transition_time(pod, "Ready")
}

/// The time until a ready pod is available, which is after `min_ready`. Zero if it is available,
/// `None` if it is not ready.
pub(crate) fn time_until_available(pod: &Object, min_ready: Duration, now: Timestamp) -> Option<Duration> {
    if !is_ready(pod) {
        return None;
    }
    if min_ready.is_zero() {
        return Some(Duration::ZERO);
    }
    let ready = Duration::try_from(now.duration_since(ready_since(pod)?)).unwrap_or_default();
    Some(min_ready.saturating_sub(ready))
}

/// Whether a pod is deleted and no longer waits for its node, so that only finalizers hold it.
pub(crate) fn is_force_deleted(pod: &Object) -> bool {
    metadata::DELETION_GRACE_PERIOD_SECONDS.find(pod) == Some(0)
}

/// Records why a pod is about to be deleted. Only a pod with a finalizer is worth this write: its
/// owner waits to read how it ended.
pub(crate) fn mark_disrupted(pod: &Object, reason: &str, message: &str, now: Timestamp, plan: &mut Plan) {
    let is_marked = condition::is_true(pod, "DisruptionTarget");
    if !is_marked && !is_terminal(pod) && !metadata::FINALIZERS.get(pod).is_empty() {
        let mut new = pod.clone();
        disruption::mark_target(&mut new, reason, message, now);
        plan.update_status(pod, new);
    }
}

/// Creates a pod from the owner's template with the name `OWNER-xxxxx`. Pods of the same reconcile
/// need different values of `salt`.
pub(crate) fn from_template(owner: &Object, now: Timestamp, salt: usize) -> Object {
    from_template_with_infix(owner, "", now, &salt.to_be_bytes())
}

/// Like [`from_template`], with a short text after the owner's name that is never cut off.
pub(crate) fn from_template_with_infix(owner: &Object, infix: &str, now: Timestamp, salt: &[u8]) -> Object {
    let mut pod = pod::from_workload(owner);
    let mut hash = Fnv::default();
    hash.write(owner.uid().as_bytes());
    hash.write(&now.as_nanosecond().to_be_bytes());
    hash.write(salt);
    let stem: String = owner.name().chars().take(57 - infix.len()).chain(infix.chars()).collect();
    let name = format!("{stem}-{}", suffix(hash.finish(), 5));
    set_dependent_metadata(&mut pod, "v1", "Pod", &name, owner);
    metadata::GENERATE_NAME.set(&mut pod, format!("{stem}-"));
    pod
}
