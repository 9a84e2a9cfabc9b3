//! Access to `status.conditions`. A controller changes only the conditions that it owns.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{ConditionStatus, condition, object};

use crate::message::shorten;

/// The reason of a condition. Empty if there is no such condition.
pub(crate) fn reason<'a>(object: &'a Object, kind: &str) -> &'a str {
    condition::REASON.get(condition::get(object, kind))
}

/// When the status of a condition last changed.
pub(crate) fn transition_time(object: &Object, kind: &str) -> Option<Timestamp> {
    condition::LAST_TRANSITION_TIME.find(condition::get(object, kind))
}

/// A condition to write.
pub(crate) struct NewCondition<'a> {
    pub(crate) kind: &'a str,
    pub(crate) status: ConditionStatus,
    pub(crate) reason: &'a str,
    pub(crate) message: String,
}

/// Removes a condition, if it exists.
pub(crate) fn remove(object: &mut Object, kind: &str) {
    let others = object::status::CONDITIONS.get(object).filter(|entry| condition::TYPE.get(entry) != kind);
    object::status::CONDITIONS.set_or_omit(object, others.cloned().collect::<Vec<_>>());
}

/// Sets a condition unless its status and reason are already as given. The transition time changes
/// only with the status.
pub(crate) fn set(object: &mut Object, new: &NewCondition<'_>, now: Timestamp) {
    let stored = condition::find_with(object, new.kind, new.status);
    if stored.is_none_or(|stored| condition::REASON.get(stored) != new.reason) {
        replace(object, new, now);
    }
}

/// Sets a condition and updates its `lastUpdateTime`.
pub(crate) fn replace(object: &mut Object, new: &NewCondition<'_>, now: Timestamp) {
    let mut entry = condition::get(object, new.kind).clone();
    let unchanged = condition::STATUS.is(&entry, new.status);
    condition::TYPE.set(&mut entry, new.kind);
    condition::STATUS.set(&mut entry, new.status);
    condition::REASON.set(&mut entry, new.reason);
    condition::MESSAGE.set(&mut entry, shorten(&new.message));
    if !unchanged || condition::LAST_TRANSITION_TIME.find(&entry).is_none() {
        condition::LAST_TRANSITION_TIME.set(&mut entry, now);
    }
    if condition::LAST_UPDATE_TIME.is_set(&entry) || object.kind() == "Deployment" {
        condition::LAST_UPDATE_TIME.set(&mut entry, now);
    }
    let stored = object::status::CONDITIONS.items_mut(object).find(|it| condition::TYPE.get(it) == new.kind);
    match stored {
        Some(stored) => *stored = entry,
        None => object::status::CONDITIONS.push(object, entry),
    }
}
