//! LimitRanges. [`crate::admission::limit_range`] applies them to pods and claims.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::{LimitRangeItem, limit_range, limit_range_item as item};

use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of LimitRanges.
pub(crate) struct LimitRange;

impl Validation for LimitRange {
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
