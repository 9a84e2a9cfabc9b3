//! Access to `status.conditions`. A controller changes only the conditions that it owns.

use jiff::Timestamp;
use xebec_api::object::Object;
pub(crate) use xebec_model::untyped::pod::condition as find;

use crate::fields::condition;
use crate::message::shorten;

/// The status of a condition: `True`, `False` or `Unknown`.
pub(crate) fn status<'a>(object: &'a Object, kind: &str) -> Option<&'a str> {
    condition::STATUS.find(find(object, kind)?)
}

/// The reason of a condition. Empty if there is no such condition.
pub(crate) fn reason<'a>(object: &'a Object, kind: &str) -> &'a str {
    find(object, kind).map_or("", |entry| condition::REASON.get(entry))
}

/// When the status of a condition last changed.
pub(crate) fn transition_time(object: &Object, kind: &str) -> Option<Timestamp> {
    condition::LAST_TRANSITION_TIME.get(find(object, kind)?)
}

/// A condition to write.
pub(crate) struct Condition<'a> {
    pub(crate) kind: &'a str,
    pub(crate) status: &'a str,
    pub(crate) reason: &'a str,
    pub(crate) message: String,
}

/// Removes a condition, if it exists.
pub(crate) fn remove(object: &mut Object, kind: &str) {
    let mut list = condition::LIST.get(object).to_vec();
    list.retain(|entry| condition::TYPE.get(entry) != kind);
    condition::LIST.set_or_omit(object, list);
}

/// Sets a condition unless its status and reason are already as given. The transition time changes
/// only with the status.
pub(crate) fn set(object: &mut Object, condition: &Condition<'_>, now: Timestamp) {
    let same = status(object, condition.kind) == Some(condition.status)
        && reason(object, condition.kind) == condition.reason;
    if !same {
        replace(object, condition, now);
    }
}

/// Sets a condition and updates its `lastUpdateTime`.
pub(crate) fn replace(object: &mut Object, condition: &Condition<'_>, now: Timestamp) {
    let unchanged = status(object, condition.kind) == Some(condition.status);
    let mut entry = find(object, condition.kind).cloned().unwrap_or_default();
    condition::TYPE.set(&mut entry, condition.kind);
    condition::STATUS.set(&mut entry, condition.status);
    condition::REASON.set(&mut entry, condition.reason);
    condition::MESSAGE.set(&mut entry, shorten(&condition.message));
    if !unchanged || condition::LAST_TRANSITION_TIME.get(&entry).is_none() {
        condition::LAST_TRANSITION_TIME.set(&mut entry, now);
    }
    if condition::LAST_UPDATE_TIME.get(&entry).is_some() || object.kind() == "Deployment" {
        condition::LAST_UPDATE_TIME.set(&mut entry, now);
    }
    let mut list = condition::LIST.get(object).to_vec();
    match list.iter_mut().find(|stored| condition::TYPE.get(stored) == condition.kind) {
        Some(stored) => *stored = entry,
        None => list.push(entry),
    }
    condition::LIST.set(object, list);
}
