//! LimitRanges.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Field, Map};
use xebec_model::object::metadata;
use xebec_model::{LimitRangeItem, limit_range, limit_range_item as item, limit_range_spec};

use super::cell_format::name_and_creation_time;
use crate::resource::{Column, Strategy};

type Amounts = Field<LimitRangeItem, Map<Quantity>>;

/// The strategy of LimitRanges.
pub(crate) struct LimitRange;

impl Strategy for LimitRange {
    /// As in Kubernetes, this kind needs no name.
    fn prepare_create(&self, object: &mut Object) {
        let uid = object.uid().to_owned();
        metadata::NAME.set_default(object, uid);
    }

    fn default_fields(&self, object: &mut Object) {
        let items = limit_range_spec::LIMITS.items_mut(limit_range::SPEC.ensure(object));
        for item in items.filter(|item| item::TYPE.get(item) == "Container") {
            // `default` defaults to `max`, and `defaultRequest` to `default` or else to `min`.
            copy_missing(item, item::MAX, item::DEFAULT);
            copy_missing(item, item::DEFAULT, item::DEFAULT_REQUEST);
            copy_missing(item, item::MIN, item::DEFAULT_REQUEST);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        name_and_creation_time(object)
    }
}

fn copy_missing(item: &mut LimitRangeItem, from: Amounts, to: Amounts) {
    let missing = from.get(item).untyped().filter(|(name, _)| !to.get(item).contains_key(name));
    let missing: Vec<_> = missing.map(|(name, amount)| (name.to_owned(), amount.clone())).collect();
    for (name, amount) in missing {
        to.insert(item, &name, amount);
    }
}
