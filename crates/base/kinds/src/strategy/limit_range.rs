//! LimitRanges. [`crate::admission::limit_range`] applies them to pods and claims.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Field, Map};
use xebec_model::object::metadata;
use xebec_model::{LimitRangeItem, limit_range, limit_range_item as item, limit_range_spec};

use super::cell_format::name_and_creation_time;
use crate::field_ref::FieldRef;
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

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let mut kinds = BTreeSet::new();
        for item in FieldRef::in_object(object, limit_range::spec::LIMITS).elements() {
            let kind = item.at(item::TYPE);
            kind.reject_duplicate(&mut kinds, &mut errors);
            if kind.text() == "Pod" {
                for field in [item::DEFAULT, item::DEFAULT_REQUEST].map(|field| item.at(field)) {
                    if !field.is_empty() {
                        errors.push(field.forbidden("may not be specified when `type` is 'Pod'"));
                    }
                }
            }
            validate_order(&item, &mut errors);
        }
        errors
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

/// The values must be in the order minimum, default request, default limit, maximum.
fn validate_order(item: &FieldRef<'_, LimitRangeItem>, errors: &mut Vec<FieldError>) {
    let words = [
        (item::MIN, "min"),
        (item::DEFAULT_REQUEST, "default request"),
        (item::DEFAULT, "default"),
        (item::MAX, "max"),
    ];
    for (index, (field, word)) in words.iter().enumerate() {
        for (larger, larger_word) in &words[index + 1..] {
            for (name, amount) in item.at(*field).entries() {
                let max = Quantity::parse(item.get(*larger).text(name)).ok();
                let (Some(one), Some(other)) = (amount.quantity(), max) else { continue };
                if one > other {
                    let why = format!("{word} value {one} is greater than {larger_word} value {other}");
                    errors.push(amount.invalid(&why));
                }
            }
        }
    }
}
