//! DeviceTaintRules.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::device_taint_rule::spec::taint;
use xebec_model::object;

use super::defaults::{keep_if_omitted, set_empty_status};
use crate::resource::{Column, Strategy};

/// The strategy of DeviceTaintRules.
pub(crate) struct DeviceTaintRule;

impl Strategy for DeviceTaintRule {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
        if let Some(created) = object::metadata::CREATION_TIMESTAMP.find(object) {
            taint::TIME_ADDED.set_default(object, created);
        }
    }

    /// Tolerations count from the time at which the taint got its effect.
    fn record_change_time(&self, new: &mut Object, old: &Object, now: Timestamp) {
        keep_if_omitted(new, old, taint::TIME_ADDED);
        if taint::EFFECT.json(new) != taint::EFFECT.json(old)
            && taint::TIME_ADDED.json(new) == taint::TIME_ADDED.json(old)
        {
            taint::TIME_ADDED.set(new, now);
        }
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        vec![
            Column::new("KEY", taint::KEY.get(object)),
            Column::new("VALUE", taint::VALUE.get(object)),
            Column::new("EFFECT", taint::EFFECT.get(object)),
            Column::new("TIMEADDED", time::age(taint::TIME_ADDED.text(object), now)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_effect_ends_the_time_of_the_old_one() {
        let mut old = Object::default();
        old.set(taint::EFFECT.path(), "None");
        old.set(taint::TIME_ADDED.path(), "2026-01-05T00:00:00Z");
        for (effect, keeps_time) in [("None", true), ("NoExecute", false)] {
            let mut new = old.clone();
            new.set(taint::EFFECT.path(), effect);
            DeviceTaintRule.record_change_time(&mut new, &old, Timestamp::UNIX_EPOCH);
            assert_eq!(taint::TIME_ADDED.json(&new) == taint::TIME_ADDED.json(&old), keeps_time, "{effect}");
        }
    }
}
