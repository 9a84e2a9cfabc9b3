//! LimitRanges. [`crate::admission::limit_range`] applies them to pods and claims.

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::defaults::{ensure_map, items_mut, map_mut, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of LimitRanges.
pub(crate) struct LimitRange;

impl Strategy for LimitRange {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        for item in items_mut(spec, "limits").filter(|item| item.get("type") == Some(&"Container".into())) {
            // `default` defaults to `max`, and `defaultRequest` to `default` or else to `min`.
            for (from, to) in [("max", "default"), ("default", "defaultRequest"), ("min", "defaultRequest")] {
                copy_missing(item, from, to);
            }
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let mut kinds = Vec::new();
        for item in FieldRef::field(object, "spec").items("limits") {
            let kind = item.key("type");
            if kinds.contains(&kind.text()) {
                errors.push(kind.duplicate());
            }
            kinds.push(kind.text());
            if kind.text() == "Pod" {
                for field in ["default", "defaultRequest"].map(|field| item.key(field)) {
                    if !field.is_empty() {
                        errors.push(field.forbidden("may not be specified when `type` is 'Pod'"));
                    }
                }
            }
            validate_order(&item, &mut errors);
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("NAME"), Column::new("CREATED AT")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![object.name().to_owned(), object.text(&["metadata", "creationTimestamp"]).to_owned()]
    }
}

fn copy_missing(item: &mut Map<String, Value>, from: &str, to: &str) {
    let Some(amounts) = map_mut(item, from).cloned().filter(|it| !it.is_empty()) else { return };
    let Some(target) = ensure_map(item, to) else { return };
    for (name, amount) in amounts {
        target.entry(name).or_insert(amount);
    }
}

/// The values must be in the order minimum, default request, default limit, maximum.
fn validate_order(item: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let words =
        [("min", "min"), ("defaultRequest", "default request"), ("default", "default"), ("max", "max")];
    for (index, (field, word)) in words.iter().enumerate() {
        for (larger, larger_word) in &words[index + 1..] {
            for (name, amount) in item.key(field).entries() {
                let max = item.key(larger).key(name);
                let (Some(one), Some(other)) = (amount.quantity(), max.quantity()) else { continue };
                if one > other {
                    let why = format!("{word} value {one} is greater than {larger_word} value {other}");
                    errors.push(amount.invalid(&why));
                }
            }
        }
    }
}
