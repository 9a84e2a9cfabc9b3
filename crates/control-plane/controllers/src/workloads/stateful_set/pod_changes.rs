//! Which pods a StatefulSet creates and deletes next. An update only deletes: the gap is then filled
//! like any other.

use xebec_apimachinery::object::Object;
use xebec_model::ordinals::updated_ordinals;
use xebec_model::stateful_set::spec;
use xebec_model::{PodManagementPolicy, StatefulSetUpdateType, pod};

use super::members::SetMembers;
use crate::workloads::controller_revisions::hash_label;
use crate::workloads::pod_creation::MAX_PODS_PER_PLAN;
use crate::workloads::{self, PercentRounding};

/// The next step of a set.
#[derive(Default)]
pub(super) struct PodChanges<'a> {
    /// Ordinals without a pod.
    pub(super) create: Vec<i64>,
    pub(super) delete: Vec<&'a Object>,
}

impl<'a> PodChanges<'a> {
    /// `revision` names the revision of the set's template.
    pub(super) fn decide(members: &'a SetMembers<'_>, revision: &str) -> Self {
        let mut changes = match spec::POD_MANAGEMENT_POLICY.find(members.set) {
            Some(PodManagementPolicy::Parallel) => Self::parallel(members, revision),
            _ => Self::ordered(members, revision),
        };
        changes.delete.retain(|pod| !pod.is_terminating());
        changes.delete.truncate(MAX_PODS_PER_PLAN);
        changes
    }

    /// Makes the replicas available from the lowest up, then removes the surplus, then updates.
    fn ordered(members: &'a SetMembers<'_>, revision: &str) -> Self {
        for ordinal in members.desired.clone() {
            match members.pods.get(&ordinal) {
                None => return Self { create: vec![ordinal], delete: Vec::new() },
                Some(pod) if pod::is_terminal(pod) => return Self::deleting(vec![pod]),
                Some(pod) if !members.is_available(pod) => return Self::default(),
                Some(_) => {}
            }
        }
        let mut surplus = members.surplus();
        let Some(highest) = surplus.next() else { return Self::deleting(pods_to_update(members, revision)) };
        // As in Kubernetes, an unavailable pod goes only if it is the only one.
        if members.is_available(highest) || surplus.all(|pod| members.is_available(pod)) {
            return Self::deleting(vec![highest]);
        }
        Self::default()
    }

    fn parallel(members: &'a SetMembers<'_>, revision: &str) -> Self {
        let objects_per_pod = 1 + spec::VOLUME_CLAIM_TEMPLATES.get(members.set).len();
        let missing = members.desired.clone().filter(|ordinal| !members.pods.contains_key(ordinal));
        let failed = members.replicas().filter(|pod| pod::is_terminal(pod));
        Self {
            create: missing.take(MAX_PODS_PER_PLAN.div_ceil(objects_per_pod)).collect(),
            delete: members.surplus().chain(failed).chain(pods_to_update(members, revision)).collect(),
        }
    }

    fn deleting(delete: Vec<&'a Object>) -> Self {
        Self { create: Vec::new(), delete }
    }
}

/// The outdated pods to replace now: those that are unavailable anyway, and the highest of the others as
/// far as `maxUnavailable` allows.
fn pods_to_update<'a>(members: &'a SetMembers<'_>, revision: &str) -> Vec<&'a Object> {
    if spec::update_strategy::TYPE.is(members.set, StatefulSetUpdateType::OnDelete) {
        return Vec::new();
    }
    let eligible = members.pods.range(updated_ordinals(members.set)).rev().map(|(_, pod)| pod);
    let outdated = eligible.filter(|pod| pod::is_active(pod) && hash_label(pod) != revision);
    let (available, unavailable): (Vec<&Object>, _) = outdated.partition(|pod| members.is_available(pod));
    unavailable.into_iter().chain(available.into_iter().take(allowed_disruptions(members))).collect()
}

fn allowed_disruptions(members: &SetMembers<'_>) -> usize {
    let limit = spec::update_strategy::rolling_update::MAX_UNAVAILABLE.find(members.set);
    let desired = members.desired_count();
    let max_unavailable = workloads::int_or_percent(limit, "1", desired, PercentRounding::Down).max(1);
    let required = usize::try_from(desired - max_unavailable).unwrap_or_default();
    members.replicas().filter(|pod| members.is_available(pod)).count().saturating_sub(required)
}
