//! ResourceQuotas. [`crate::admission::quota`] counts the usage.

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::{Object, list};

use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const SCOPES: [&str; 7] = [
    "BestEffort",
    "CrossNamespacePodAffinity",
    "NotBestEffort",
    "NotTerminating",
    "PriorityClass",
    "Terminating",
    "VolumeAttributesClass",
];

/// The strategy of ResourceQuotas.
pub(crate) struct ResourceQuota;

impl Strategy for ResourceQuota {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        for (resource, amount) in spec.key("hard").entries() {
            if let Err(why) = name::qualified(resource) {
                errors.push(amount.invalid(&why));
            }
            if amount.quantity().is_some_and(|quantity| quantity.is_negative()) {
                errors.push(amount.invalid("must be greater than or equal to 0"));
            }
        }
        for scope in spec.items("scopes") {
            scope.require_one_of(&SCOPES, &mut errors);
        }
        for expression in spec.key("scopeSelector").items("matchExpressions") {
            expression.key("scopeName").require_one_of(&SCOPES, &mut errors);
            let operators = ["DoesNotExist", "Exists", "In", "NotIn"];
            expression.key("operator").require_one_of(&operators, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let scopes = |object| -> BTreeSet<&str> {
            list(object, &["spec", "scopes"]).filter_map(Value::as_str).collect()
        };
        let changed = scopes(new) != scopes(old);
        let error = || FieldRef::field(new, "spec").key("scopes").invalid("field is immutable");
        changed.then(error).into_iter().collect()
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("REQUEST"), Column::new("LIMIT")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let part = |field| object.get(&["status", field]).and_then(Value::as_object);
        let amount = |list: Option<&Map<String, Value>>, name: &str| {
            list.and_then(|list| list.get(name)?.as_str()).unwrap_or("0").to_owned()
        };
        let (mut requests, mut limits) = (Vec::new(), Vec::new());
        for name in part("hard").into_iter().flat_map(|hard| hard.keys()) {
            let text = format!("{name}: {}/{}", amount(part("used"), name), amount(part("hard"), name));
            if name.starts_with("limits") { limits.push(text) } else { requests.push(text) }
        }
        vec![requests.join(", "), limits.join(", ")]
    }
}
