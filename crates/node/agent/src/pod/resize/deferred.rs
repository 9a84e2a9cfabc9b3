//! The resizes that wait for room on the node. They get it in the kubelet's order: by priority, then Guaranteed pods
//! first, then the one that has waited longest. One that does not fit holds up no other.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::resources::{qos_class, requests};
use xebec_model::{QosClass, pod};

use super::totals::SizeAmounts;
use crate::pod::priority::priority;

/// The waiting resizes, the next one first.
#[derive(Default)]
pub(super) struct DeferredResizes(Vec<DeferredResize>);

pub(super) struct DeferredResize {
    uid: String,
    rank: ResizeRank,
    pub(super) held: SizeAmounts,
    pub(super) wanted: SizeAmounts,
}

/// The greater one comes first.
#[derive(PartialEq, PartialOrd)]
struct ResizeRank {
    priority: i64,
    is_guaranteed: bool,
}

impl DeferredResizes {
    /// Gives the resize of a pod a place unless it has one, and returns those before it.
    pub(super) fn enqueue(&mut self, desired: &Object, held: SizeAmounts) -> &[DeferredResize] {
        let known = self.0.iter().position(|other| other.uid == desired.uid());
        let place = known.unwrap_or_else(|| {
            let rank = ResizeRank {
                priority: priority(desired),
                is_guaranteed: qos_class(desired) == QosClass::Guaranteed,
            };
            let place = self.0.partition_point(|other| other.rank >= rank);
            let wanted = requests(desired).into();
            self.0.insert(place, DeferredResize { uid: desired.uid().to_owned(), rank, held, wanted });
            place
        });
        &self.0[..place]
    }

    pub(super) fn remove(&mut self, uid: &str) {
        self.0.retain(|resize| resize.uid != uid);
    }

    /// Forgets the resizes that none of these pods asks for any more.
    pub(super) fn retain_wanted(&mut self, pods: &[Arc<Object>]) {
        self.0.retain(|resize| {
            let own = pods.iter().find(|pod| pod.uid() == resize.uid);
            own.is_some_and(|own| pod::is_active(own) && resize.wanted == requests(own).into())
        });
    }
}
