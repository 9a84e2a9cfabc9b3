//! Finds the workload that needs a claim although it has no pod, because it sleeps.
//!
//! The need lasts until the woken pods have their nodes. Otherwise the first connection would delete the data.

use xebec_apimachinery::object::Object;
use xebec_messages::kept_claim;
use xebec_model::ordinals::desired_ordinals;
use xebec_model::pod;
use xebec_model::volume::persistent_volume_claim::CLAIM_NAME;
use xebec_model::workload::spec::template;

use super::pods_of_claim;
use crate::object_link::ObjectLink;
use crate::resources::{DEPLOYMENTS, STATEFUL_SETS};
use crate::view::ClusterView;
use crate::workloads::stateful_set::volume_claims::ordinal;
use crate::workloads::{count, replicas};

pub(super) fn find(view: &dyn ClusterView, claim: &Object) -> Option<Object> {
    let mut sleepers = view.related(&ObjectLink::SleepingWorkloads).into_iter();
    sleepers.find(|workload| count_users(workload, claim) > 0).or_else(|| find_waking(view, claim))
}

fn find_waking(view: &dyn ClusterView, claim: &Object) -> Option<Object> {
    let (kind, name) = kept_claim::find_keeper(claim)?;
    let workload =
        view.get(if kind == "Deployment" { DEPLOYMENTS } else { STATEFUL_SETS }, claim.namespace(), name)?;
    let pods = pods_of_claim(view, claim);
    let placed = pods.iter().filter(|pod| pod::is_active(pod) && pod::node_name(pod).is_some());
    (count(placed) < count_users(&workload, claim)).then_some(workload)
}

/// How many pods of the workload have the claim while it is awake.
fn count_users(workload: &Object, claim: &Object) -> i64 {
    if workload.namespace() != claim.namespace() || workload.is_terminating() {
        0
    } else if template::spec::VOLUMES.get(workload).any(|volume| CLAIM_NAME.get(volume) == claim.name()) {
        replicas(workload)
    } else {
        ordinal(workload, claim).is_some_and(|ordinal| desired_ordinals(workload).contains(&ordinal)).into()
    }
}
