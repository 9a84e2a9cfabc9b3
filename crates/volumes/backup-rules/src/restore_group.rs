//! How the volumes of one pod are restored in one stop, so that it never starts on some old and some new ones.
//!
//! Each volume has an order of its own, and no write changes two. So the *first* volume of the group decides for all:
//!
//! ```text
//!   all copies are whole ─► the first is put in place ─► so are the others ─► all are opened
//!   ╰── any failure fails the first, and so all ──╯      ╰── nothing can be given up ──╯
//! ```

use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};

/// The orders of a group, as one of its volumes sees them.
pub struct RestoreGroup {
    is_first: bool,
    /// In the order of the group. `None` for a volume that has no order with the group's ID.
    others: Vec<(String, Option<RestoreOrder>)>,
}

/// Whether an order goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupStep {
    /// It does.
    Proceed,
    /// Not yet.
    Wait,
    /// The attempt has failed, for this cause.
    Fail(String),
}

impl RestoreGroup {
    /// `find_order` reads the order of a volume, also one that has failed.
    pub fn new(
        volume: &str,
        order: &RestoreOrder,
        find_order: impl Fn(&str) -> Option<RestoreOrder>,
    ) -> Self {
        let others = order.group.iter().filter(|name| *name != volume);
        let read = |name: &String| (name.clone(), find_order(name).filter(|other| other.id == order.id));
        Self {
            is_first: order.group.first().is_none_or(|first| first == volume),
            others: others.map(read).collect(),
        }
    }

    /// The name of the volume whose order must fail before this one may. `None` if this one decides alone.
    #[must_use]
    pub fn find_decider(&self) -> Option<&str> {
        if self.is_first {
            return None;
        }
        let (name, order) = self.others.first()?;
        order.as_ref().is_some_and(|order| order.phase != RestorePhase::Failed).then_some(name)
    }

    /// The cause for which the first volume has given up.
    #[must_use]
    pub fn find_failure(&self) -> Option<&str> {
        let first = self.others.first()?.1.as_ref()?;
        (!self.is_first && first.phase == RestorePhase::Failed).then_some(&first.error)
    }

    /// Whether the volume, whose copy is whole, is closed and replaced now.
    #[must_use]
    pub fn decide_stop(&self) -> GroupStep {
        let awaited = if self.is_first { &self.others[..] } else { &self.others[..1] };
        let mut step = GroupStep::Proceed;
        for (name, order) in awaited {
            match order {
                None => return GroupStep::Fail(format!("the volume {name} is no longer restored with it")),
                Some(order) if order.phase == RestorePhase::Failed => {
                    return GroupStep::Fail(order.error.clone());
                }
                Some(order) if order.is_in_place || self.is_first && order.is_copied => {}
                Some(_) => step = GroupStep::Wait,
            }
        }
        step
    }

    /// Whether the volume, whose copy is in place, is opened now. An order that is gone has ended in the same way.
    #[must_use]
    pub fn decide_end(&self) -> GroupStep {
        let is_open = |order: &RestoreOrder| !order.is_in_place && order.phase != RestorePhase::Failed;
        if self.others.iter().filter_map(|(_, order)| order.as_ref()).any(is_open) {
            GroupStep::Wait
        } else {
            GroupStep::Proceed
        }
    }
}
