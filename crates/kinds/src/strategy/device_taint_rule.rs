//! DeviceTaintRules.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::set_empty_status;
use crate::field_ref::FieldRef;
use crate::resource::Strategy;

const EFFECT: &[&str] = &["spec", "taint", "effect"];
const TIME_ADDED: &[&str] = &["spec", "taint", "timeAdded"];

/// The strategy of DeviceTaintRules.
pub(crate) struct DeviceTaintRule;

impl Strategy for DeviceTaintRule {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    /// Tolerations count from the time at which the taint got its effect.
    fn prepare_update(&self, new: &mut Object, old: &Object) {
        if new.get(EFFECT) != old.get(EFFECT) && new.get(TIME_ADDED) == old.get(TIME_ADDED) {
            new.remove(TIME_ADDED);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let taint = FieldRef::field(object, "spec").key("taint");
        let mut errors = Vec::new();
        taint.key("key").require(name::qualified, &mut errors);
        taint.key("value").validate(name::label_value, &mut errors);
        taint.key("effect").require_one_of(&["NoExecute", "NoSchedule", "None"], &mut errors);
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_effect_ends_the_time_of_the_old_one() {
        let mut old = Object::default();
        old.set(EFFECT, "None");
        old.set(TIME_ADDED, "2026-01-05T00:00:00Z");
        for (effect, keeps_time) in [("None", true), ("NoExecute", false)] {
            let mut new = old.clone();
            new.set(EFFECT, effect);
            DeviceTaintRule.prepare_update(&mut new, &old);
            assert_eq!(new.get(TIME_ADDED).is_some(), keeps_time, "{effect}");
        }
    }
}
