//! The entries of `status.conditions`, which have the same form in all kinds.

use xebec_apimachinery::object::Object;

pub use crate::generated::condition::*;
use crate::{Condition, ConditionStatus, object};

/// The condition of this type.
#[must_use]
pub fn find<'a>(object: &'a Object, condition_type: &str) -> Option<&'a Condition> {
    object::status::CONDITIONS.get(object).find(|condition| TYPE.get(condition) == condition_type)
}

/// The condition of this type, or one whose fields are not set.
#[must_use]
pub fn get<'a>(object: &'a Object, condition_type: &str) -> &'a Condition {
    find(object, condition_type).unwrap_or(Condition::unset())
}

/// The condition of this type, if it has this status.
#[must_use]
pub fn find_with<'a>(
    object: &'a Object,
    condition_type: &str,
    status: ConditionStatus,
) -> Option<&'a Condition> {
    find(object, condition_type).filter(|condition| STATUS.is(condition, status))
}

/// Whether the object has this condition with the status `True`.
#[must_use]
pub fn is_true(object: &Object, condition_type: &str) -> bool {
    find_with(object, condition_type, ConditionStatus::True).is_some()
}

impl From<bool> for ConditionStatus {
    fn from(is_true: bool) -> Self {
        if is_true { Self::True } else { Self::False }
    }
}
