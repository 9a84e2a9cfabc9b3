//! Grants CPU and memory to the pods of this node, one at a time, so that their requests never exceed what the
//! node can allocate. It decides on resizes, and on new pods.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::condition;
use xebec_model::pod::{self, is_terminal};
use xebec_model::resources::requests;

use super::deferred::{DeferredResize, DeferredResizes};
use super::totals::SizeAmounts;
use crate::node::capacity::{CapacityReader, MAX_PODS};
use crate::pod::admission::isolation::PodRejection;

/// Why the node does not grant a size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ResizeRefusal {
    /// Other pods have the room for now.
    Deferred(String),
    /// The node could not grant it even if it were empty.
    Infeasible(String),
}

impl ResizeRefusal {
    pub(super) fn is_temporary(&self) -> bool {
        matches!(self, Self::Deferred(_))
    }

    /// The reason and the message of the condition `PodResizePending`.
    pub(crate) fn describe(&self) -> (&'static str, &str) {
        match self {
            Self::Deferred(message) => ("Deferred", message),
            Self::Infeasible(message) => ("Infeasible", message),
        }
    }
}

/// Shared by all workers.
pub(crate) struct RequestAllocator {
    pods: Arc<Cache>,
    capacity: CapacityReader,
    ledger: Mutex<AllocationLedger>,
}

/// What the node has decided. A pod's status shows it only after a delay.
#[derive(Default)]
struct AllocationLedger {
    /// The requests of resized and admitted pods by UID.
    grants: BTreeMap<String, SizeAmounts>,
    deferred: DeferredResizes,
}

impl RequestAllocator {
    pub(crate) fn new(pods: Arc<Cache>, capacity: CapacityReader) -> Self {
        Self { pods, capacity, ledger: Mutex::default() }
    }

    /// Lets a pod request as much as `desired` does, instead of what it holds as `allocated`.
    ///
    /// # Errors
    /// The node has no room for a request that grows, or another resize comes first.
    pub(crate) fn allocate(&self, allocated: &Object, desired: &Object) -> Result<(), ResizeRefusal> {
        let mut ledger = self.lock_ledger();
        let held = requests(allocated).into();
        let wanted = requests(desired).into();
        let pods = self.pods.list();
        let used = ledger.used_by_others(&pods, desired.uid(), is_placed);
        let node = self.allocatable();

        ledger.deferred.retain_wanted(&pods);
        let earlier = ledger.deferred.enqueue(desired, held);
        check_room(held, wanted, used, node)?;
        let used_by_all = used.combine(held, i128::saturating_add);
        let fits = |other: &DeferredResize| {
            let beside = used_by_all.combine(other.held, i128::saturating_sub);
            find_shortage(other.held, other.wanted, beside, node).is_none()
        };
        let grows = held.combine(wanted, i128::max) != held;
        if grows && earlier.iter().any(fits) {
            return Err(ResizeRefusal::Deferred("The resize of another pod comes first".to_owned()));
        }
        ledger.deferred.remove(desired.uid());
        ledger.grants.insert(desired.uid().to_owned(), wanted);
        Ok(())
    }

    /// Takes the resize of a pod out of the queue, so that no other waits for it.
    pub(crate) fn withdraw(&self, pod: &Object) {
        self.lock_ledger().deferred.remove(pod.uid());
    }

    /// Grants its requests to a new pod, or says why not.
    pub(crate) fn admit(&self, pod: &Object) -> Option<PodRejection> {
        let wanted: SizeAmounts = requests(pod).into();
        let mut ledger = self.lock_ledger();
        // Among scheduled pods the first comes first. A pod that names the node also leaves room for those that wait.
        let holds_room = if is_placed(pod) { has_started } else { is_placed };
        let used = ledger.used_by_others(&self.pods.list(), pod.uid(), holds_room);
        let shortage = find_shortage(SizeAmounts::default(), wanted, used, self.allocatable());
        let rejection =
            shortage.map(|shortage| PodRejection { reason: shortage.reason, message: shortage.message() });
        // A pod holds nothing while it waits for its rejection.
        ledger
            .grants
            .insert(pod.uid().to_owned(), if rejection.is_none() { wanted } else { SizeAmounts::default() });
        rejection
    }

    /// Whether a scheduler could place a copy of this pod beside it.
    pub(crate) fn has_room_for_copy(&self, pod: &Object) -> bool {
        let mut pods = self.pods.list();
        pods.retain(|pod| !is_terminal(pod));
        let add =
            |sum: SizeAmounts, pod: &Arc<Object>| sum.combine(requests(pod).into(), i128::saturating_add);
        let used = pods.iter().fold(SizeAmounts::default(), add);
        pods.len() < MAX_PODS as usize
            && find_shortage(SizeAmounts::default(), requests(pod).into(), used, self.allocatable()).is_none()
    }

    fn allocatable(&self) -> SizeAmounts {
        let node = self.capacity.allocatable();
        SizeAmounts { cpu_millis: node.cpu_millis.into(), memory_bytes: node.memory_bytes.into() }
    }

    fn lock_ledger(&self) -> MutexGuard<'_, AllocationLedger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AllocationLedger {
    /// `holds_room` decides for pods without a grant. Also drops the grants of pods that have ended.
    fn used_by_others(
        &mut self,
        pods: &[Arc<Object>],
        own_uid: &str,
        holds_room: fn(&Object) -> bool,
    ) -> SizeAmounts {
        let others: Vec<_> = pods.iter().filter(|pod| pod.uid() != own_uid && !is_terminal(pod)).collect();
        self.grants.retain(|uid, _| uid == own_uid || others.iter().any(|pod| pod.uid() == uid));
        let held = others.iter().filter_map(|pod| {
            self.grants.get(pod.uid()).copied().or_else(|| holds_room(pod).then(|| reported_requests(pod)))
        });
        held.fold(SizeAmounts::default(), |sum, held| sum.combine(held, i128::saturating_add))
    }
}

/// Whether a scheduler has placed the pod, or this node has reported on it.
fn is_placed(pod: &Object) -> bool {
    condition::find(pod, "PodScheduled").is_some()
}

fn has_started(pod: &Object) -> bool {
    pod::status::START_TIME.is_set(pod)
}

fn reported_requests(pod: &Object) -> SizeAmounts {
    pod::status::ALLOCATED_RESOURCES
        .find(pod)
        .map_or_else(|| requests(pod).into(), SizeAmounts::from_quantities)
}

/// `used` is what the other pods hold. The messages are those of the kubelet.
fn check_room(
    held: SizeAmounts,
    wanted: SizeAmounts,
    used: SizeAmounts,
    node: SizeAmounts,
) -> Result<(), ResizeRefusal> {
    if let Some(ResourceShortage { name, wanted, node, .. }) =
        find_shortage(held, wanted, SizeAmounts::default(), node)
    {
        let message =
            format!("Node didn't have enough capacity: {name}, requested: {wanted}, capacity: {node}");
        return Err(ResizeRefusal::Infeasible(message));
    }
    match find_shortage(held, wanted, used, node) {
        Some(shortage) => Err(ResizeRefusal::Deferred(shortage.message())),
        None => Ok(()),
    }
}

/// A resource of which a pod wants more than the other pods leave.
struct ResourceShortage {
    name: &'static str,
    /// The reason in the status of a pod that is rejected for it.
    reason: &'static str,
    wanted: i128,
    used: i128,
    node: i128,
}

impl ResourceShortage {
    fn message(&self) -> String {
        let Self { name, wanted, used, node, .. } = self;
        format!(
            "Node didn't have enough resource: {name}, requested: {wanted}, used: {used}, capacity: {node}"
        )
    }
}

/// Finds the first request that grows beyond `held` and does not fit beside `used`.
fn find_shortage(
    held: SizeAmounts,
    wanted: SizeAmounts,
    used: SizeAmounts,
    node: SizeAmounts,
) -> Option<ResourceShortage> {
    let all = [held, wanted, used, node];
    let resources = [
        ("cpu", "OutOfcpu", all.map(|it| it.cpu_millis)),
        ("memory", "OutOfmemory", all.map(|it| it.memory_bytes)),
    ];
    resources.into_iter().find_map(|(name, reason, [held, wanted, used, node])| {
        let is_short = wanted > held && wanted > node - used;
        is_short.then_some(ResourceShortage { name, reason, wanted, used, node })
    })
}
