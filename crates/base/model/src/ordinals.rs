//! The ordinals of a StatefulSet's pods, as its controller and `xctl` read them.

use std::ops::Range;

use xebec_apimachinery::object::Object;

use crate::field::{Field, Integer};
use crate::stateful_set::spec;

/// Splits `db-2` into `db` and 2. An ordinal has one spelling, so `db-02` has none.
#[must_use]
pub fn split_ordinal(name: &str) -> Option<(&str, i64)> {
    let (stem, digits) = name.rsplit_once('-')?;
    let ordinal: u32 = digits.parse().ok()?;
    (ordinal.to_string() == digits).then_some((stem, ordinal.into()))
}

/// The ordinals that should have a pod.
#[must_use]
pub fn desired_ordinals(set: &Object) -> Range<i64> {
    let start = count_at(set, spec::ordinals::START).unwrap_or(0);
    start..start + count_at(set, spec::REPLICAS).unwrap_or(1)
}

/// The desired ordinals whose pods get the newest template: those from the partition on.
#[must_use]
pub fn updated_ordinals(set: &Object) -> Range<i64> {
    let Range { start, end } = desired_ordinals(set);
    let partition = count_at(set, spec::update_strategy::rolling_update::PARTITION).unwrap_or(0);
    end.min(start + partition)..end
}

/// Release 0.1.0 stored negative numbers too.
fn count_at(set: &Object, field: Field<Object, Integer>) -> Option<i64> {
    field.find(set).map(|count| count.clamp(0, i32::MAX.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ordinal_has_one_spelling() {
        assert_eq!(split_ordinal("db-1-20"), Some(("db-1", 20)));
        assert_eq!(["db", "db-", "db-02", "db-+2", "db-99999999999"].map(split_ordinal), [None; 5]);
    }
}
