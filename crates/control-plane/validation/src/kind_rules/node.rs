//! Nodes.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{node, node_spec, taint_spec};

use crate::field_ref::{FieldRef, validate_unchanged};
use crate::{Validation, address};

/// The validation of Nodes.
pub(crate) struct Node;

impl Validation for Node {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, node::SPEC);
        let mut errors = Vec::new();
        let mut seen = BTreeSet::new();
        for taint in spec.items(node_spec::TAINTS) {
            taint.at(taint_spec::KEY).require(name::qualified, &mut errors);
            taint.at(taint_spec::VALUE).validate(name::label_value, &mut errors);
            let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
            taint.at(taint_spec::EFFECT).require_one_of(&effects, &mut errors);
            let identity = (taint.get(taint_spec::KEY), taint.text_of(taint_spec::EFFECT));
            if !seen.insert(identity) {
                errors.push(taint.duplicate());
            }
        }
        // All agents create routes to these ranges.
        for range in spec
            .items(node_spec::POD_CIDRS)
            .iter()
            .chain([&spec.at(node_spec::POD_CIDR)])
            .filter(|range| !range.is_empty())
        {
            range.validate(address::network, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = validate_unchanged(new, old, &[node::spec::EXTERNAL_ID]);
        for field in [
            node::spec::POD_CIDR.untyped(),
            node::spec::POD_CIDRS.untyped(),
            node::spec::PROVIDER_ID.untyped(),
        ] {
            let new = FieldRef::in_object(new, field);
            let old = FieldRef::in_object(old, field);
            if !old.is_empty() && new.value != old.value && !gains_family(new.value, old.value) {
                let why = "node updates may not change it except from \"\" to valid";
                errors.push(new.forbidden(why));
            }
        }
        errors
    }
}

/// Unlike in Kubernetes, a node may get a range of the other IP family later.
fn gains_family(new: &Value, old: &Value) -> bool {
    let is_ipv6 = |range: &Value| range.as_str().is_some_and(|text| text.contains(':'));
    let [new, old] = [new, old].map(|ranges| ranges.as_array().map(Vec::as_slice));
    matches!((new, old), (Some([kept, added]), Some([first])) if kept == first && is_ipv6(added) != is_ipv6(first))
}
