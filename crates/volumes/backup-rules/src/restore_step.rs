//! The next step of a restore. It follows from the stored orders, and from how far this attempt's copy has got.
//!
//! ```text
//!   Checking    Search ─► a node has the data
//!   Copying     Copy ─► Wait for the copies of the group
//!   Stopping    StopPods
//!   Replacing   Replace, or AskNode after an interruption ─► Wait for the group ─► Commit
//! ```
//!
//! Each phase is stored before its step begins. So a new leader, which has no copy, goes on from any of them.

use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};

use crate::restore_group::{GroupStep, RestoreGroup};

/// With delays that double from a second on, they outlast the restart of an agent or a master.
const MAX_ATTEMPTS: u32 = 7;

/// How far the node has got in one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CopyProgress {
    /// It has not been asked yet.
    NotStarted,
    /// It has all of the backup beside the volume.
    Whole,
    /// No pod has the volume any more.
    Unused,
    /// The copy has taken the volume's place.
    InPlace,
}

/// What the leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreStep {
    /// Look for the newest copy of the data, on the nodes and at the target.
    Search,
    /// Have the node copy the backup.
    Copy,
    /// Store this order.
    Record(RestoreOrder),
    /// Wait for the other volumes of the group.
    Wait,
    /// Evict the pods, and wait until the node has none with the volume.
    StopPods,
    /// Let the node put the copy in place.
    Replace,
    /// Ask the node whether an earlier attempt has put the copy in place.
    AskNode,
    /// Remove the order, which opens the volume.
    Commit,
    /// End the attempt, for this cause.
    Fail(String),
}

/// What follows an attempt that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterFailure {
    /// Another one, as soon as a node answers. It does not count.
    AwaitNode,
    /// Another one, after a growing delay.
    Retry,
    /// The order fails, once that of the group's first volume has.
    GiveUp,
}

/// `order` has not failed.
#[must_use]
pub fn next_step(order: &RestoreOrder, group: &RestoreGroup, copy: CopyProgress) -> RestoreStep {
    use RestorePhase::{Checking, Copying, Replacing, Stopping};
    assert_ne!(order.phase, RestorePhase::Failed, "a failed order has no steps");
    let is_in_group = !order.group.is_empty();
    let record = RestoreStep::Record;
    if order.is_in_place {
        return if group.decide_end() == GroupStep::Proceed {
            RestoreStep::Commit
        } else {
            RestoreStep::Wait
        };
    }
    match (copy, order.phase) {
        (CopyProgress::NotStarted, Checking) => RestoreStep::Search,
        (CopyProgress::NotStarted, Replacing) => RestoreStep::AskNode,
        (CopyProgress::NotStarted, Copying) if !order.is_copied => RestoreStep::Copy,
        // The pods may run until the copy is whole again.
        (CopyProgress::NotStarted, _) => {
            record(RestoreOrder { phase: Copying, is_copied: false, ..order.clone() })
        }

        (CopyProgress::Whole, Stopping) => RestoreStep::StopPods,
        (CopyProgress::Whole, _) if is_in_group && !order.is_copied => {
            record(RestoreOrder { is_copied: true, ..order.clone() })
        }
        (CopyProgress::Whole, _) => match group.decide_stop() {
            GroupStep::Proceed => {
                record(RestoreOrder { phase: Stopping, error: String::new(), ..order.clone() })
            }
            GroupStep::Wait => RestoreStep::Wait,
            GroupStep::Fail(cause) => RestoreStep::Fail(cause),
        },

        (CopyProgress::Unused, Replacing) => RestoreStep::Replace,
        (CopyProgress::Unused, _) => record(RestoreOrder { phase: Replacing, ..order.clone() }),

        (CopyProgress::InPlace, _) if is_in_group => {
            record(RestoreOrder { phase: Replacing, is_in_place: true, ..order.clone() })
        }
        (CopyProgress::InPlace, _) => RestoreStep::Commit,
    }
}

/// `failures` counts this attempt, and the earlier ones that were followed by [`AfterFailure::Retry`].
#[must_use]
pub fn decide_after_failure(
    order: &RestoreOrder,
    group: &RestoreGroup,
    failures: u32,
    lacks_node: bool,
) -> AfterFailure {
    if order.can_go_back() {
        let is_hopeless = failures >= MAX_ATTEMPTS || group.find_failure().is_some();
        if is_hopeless { AfterFailure::GiveUp } else { AfterFailure::Retry }
    } else if lacks_node || order.phase == RestorePhase::Replacing {
        AfterFailure::AwaitNode
    } else {
        AfterFailure::Retry
    }
}

/// The order between two attempts. It opens the volume again, unless nobody knows which data that has.
#[must_use]
pub fn order_after_failure(order: &RestoreOrder, has_given_up: bool, error: String) -> RestoreOrder {
    let phase = match order.phase {
        RestorePhase::Checking | RestorePhase::Replacing => order.phase,
        _ if has_given_up => RestorePhase::Failed,
        _ => RestorePhase::Copying,
    };
    RestoreOrder { phase, is_copied: false, error, ..order.clone() }
}
