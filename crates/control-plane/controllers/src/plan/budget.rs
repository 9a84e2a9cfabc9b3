//! How much a plan may hold. One small object can ask for thousands of large ones.
//!
//! A plan that exceeds its budget is cut off, and its key is reconciled again. Controllers cope with that,
//! because the driver may stop after any write. Creates and updates have a budget each, so the status still
//! follows a full batch of creates. The first write of each always fits, so every plan makes progress.

use xebec_apimachinery::json_size::object_tree_bytes;
use xebec_apimachinery::object::Object;

use super::Action;

/// The memory of the objects that one plan creates, and of those that it updates. The last may exceed it.
pub const MAX_PLAN_BYTES: usize = 4 << 20;
/// Further events are dropped. Most would be combined anyway.
const MAX_EVENTS_PER_PLAN: usize = 1000;

/// What a plan has used.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct PlanBudget {
    created_bytes: usize,
    updated_bytes: usize,
    events: usize,
    is_cut_off: bool,
}

impl PlanBudget {
    /// Counts an action. Returns false if the plan must leave it out.
    pub(super) fn admit(&mut self, action: &Action) -> bool {
        let (used_bytes, object) = match action {
            _ if self.is_cut_off => return false,
            Action::Delete { .. } | Action::Scale { .. } => return true,
            Action::Record(_) => {
                self.events += 1;
                return self.events <= MAX_EVENTS_PER_PLAN;
            }
            Action::Create(object) => (&mut self.created_bytes, object),
            Action::Update(object) | Action::OfferStatus(object) | Action::UpdateSubresource(_, object) => {
                (&mut self.updated_bytes, object)
            }
        };
        self.is_cut_off = *used_bytes >= MAX_PLAN_BYTES;
        if !self.is_cut_off {
            *used_bytes += object_tree_bytes(object);
        }
        !self.is_cut_off
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    pub(super) fn admits_create(&self) -> bool {
        !self.is_cut_off && self.created_bytes < MAX_PLAN_BYTES
    }

    pub(super) fn used_bytes(&self) -> usize {
        self.created_bytes + self.updated_bytes
    }
}

/// Takes as many objects as one plan can create, and builds no further one. For a controller that needs
/// them before it creates them.
pub(crate) fn take_for_one_plan(mut objects: impl Iterator<Item = Object>) -> Vec<Object> {
    let mut taken = Vec::new();
    let mut bytes = 0;
    while bytes < MAX_PLAN_BYTES
        && let Some(object) = objects.next()
    {
        bytes += object_tree_bytes(&object);
        taken.push(object);
    }
    taken
}
