//! The status of a StatefulSet. It counts the pods that exist, not those that are planned.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_model::stateful_set::status;

use super::members::SetMembers;
use crate::plan::Plan;
use crate::workloads::controller_revisions::hash_label;
use crate::workloads::count;

/// Writes the status. `new` names the revisions already.
pub(super) fn update(members: &SetMembers<'_>, mut new: Object, plan: &mut Plan) {
    let pods = || members.pods.values();
    let waits: Vec<Duration> = pods().filter_map(|pod| members.time_until_available(pod)).collect();
    waits.iter().filter(|wait| !wait.is_zero()).for_each(|wait| plan.requeue(*wait));
    let count_revision =
        |name: &str| count(pods().filter(|pod| !pod.is_terminating() && hash_label(pod) == name));
    let update_revision = status::UPDATE_REVISION.get(&new).to_owned();
    let total = count(pods());
    let ready = count(waits.iter());
    let updated = count_revision(&update_revision);
    if [total, ready, updated] == [members.desired_count(); 3] {
        status::CURRENT_REVISION.set(&mut new, update_revision);
    }
    let current = count_revision(status::CURRENT_REVISION.get(&new));
    status::REPLICAS.set(&mut new, total);
    status::READY_REPLICAS.set_or_omit(&mut new, ready);
    status::AVAILABLE_REPLICAS.set(&mut new, count(waits.iter().filter(|wait| wait.is_zero())));
    status::CURRENT_REPLICAS.set_or_omit(&mut new, current);
    status::UPDATED_REPLICAS.set_or_omit(&mut new, updated);
    status::OBSERVED_GENERATION.set_or_omit(&mut new, members.set.generation());
    plan.update_status(members.set, new);
}
