//! Validates preferred node affinity, pod affinity and pod anti-affinity.

use xebec_api::error::FieldError;
use xebec_api::name;

use super::scheduling::validate_node_requirement;
use crate::field_ref::FieldRef;
use crate::strategy::pod_template::validate_label_selector;

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

pub(super) fn validate(affinity: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for preferred in affinity.key("nodeAffinity").items(PREFERRED) {
        validate_weight(&preferred, errors);
        for expression in preferred.key("preference").items("matchExpressions") {
            validate_node_requirement(&expression, errors);
        }
    }
    for kind in ["podAffinity", "podAntiAffinity"].map(|kind| affinity.key(kind)) {
        for required in kind.items(REQUIRED) {
            validate_term(&required, errors);
        }
        for preferred in kind.items(PREFERRED) {
            validate_weight(&preferred, errors);
            validate_term(&preferred.key("podAffinityTerm"), errors);
        }
    }
}

fn validate_weight(preferred: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let weight = preferred.key("weight");
    let number = weight.int().unwrap_or_default();
    if !(1..=100).contains(&number) {
        let message = format!("Invalid value: {number}: must be in the range 1-100");
        errors.push(FieldError::invalid(weight.path, message));
    }
}

/// Validates a pod affinity term: its selector and topology key.
fn validate_term(term: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_label_selector(&term.key("labelSelector"), errors);
    validate_label_selector(&term.key("namespaceSelector"), errors);
    for namespace in term.items("namespaces") {
        namespace.validate(name::dns_label, errors);
    }
    let key = term.key("topologyKey");
    if key.is_empty() {
        errors.push(key.required("can not be empty"));
    } else {
        key.validate(name::qualified, errors);
    }
}
