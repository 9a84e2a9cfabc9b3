//! Validates the group and the names of a CustomResourceDefinition.

use xebec_api::error::FieldError;
use xebec_api::name::{self, RuleResult};
use xebec_api::object::Object;

use crate::field_ref::FieldRef;

const APPROVAL: &str = "api-approved.kubernetes.io";

/// The maximum number of short names. Every version has a copy of them.
const MAX_SHORT_NAMES: usize = 256;

pub(super) fn validate(object: &Object, errors: &mut Vec<FieldError>) {
    let spec = FieldRef::field(object, "spec");
    spec.key("group").require(group_name, errors);
    let names = spec.key("names");
    let required = [names.key("plural"), names.key("kind")];
    errors.extend(required.iter().filter(|name| name.is_empty()).map(|name| name.required("")));
    validate_spelling(&names, errors);
    let expected_name = format!("{}.{}", names.text_of("plural"), spec.text_of("group"));
    if object.name() != expected_name {
        let name = FieldRef::field(object, "metadata").key("name");
        errors.push(name.invalid(&format!("must be spec.names.plural+\".\"+spec.group: {expected_name}")));
    }
    errors.extend(missing_approval(object));
}

/// Validates the names that are set, in the spec or in the status.
pub(super) fn validate_spelling(names: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    names.key("plural").validate_unless_empty(name::dns1035_label, errors);
    names.key("singular").validate_unless_empty(name::dns1035_label, errors);
    let (kind, list_kind) = (names.key("kind"), names.key("listKind"));
    kind.validate_unless_empty(kind_name, errors);
    list_kind.validate_unless_empty(kind_name, errors);
    if !kind.is_empty() && kind.value == list_kind.value {
        errors.push(list_kind.invalid("kind and listKind may not be the same"));
    }
    super::validate_count(&names.key("shortNames"), MAX_SHORT_NAMES, errors);
    for word in names.items("shortNames").iter().chain(&names.items("categories")) {
        word.validate(name::dns1035_label, errors);
    }
}

fn group_name(group: &str) -> RuleResult {
    name::dns_subdomain(group)?;
    if group.contains('.') { Ok(()) } else { Err("should be a domain with at least one dot".to_owned()) }
}

fn kind_name(kind: &str) -> RuleResult {
    name::dns1035_label(&kind.to_ascii_lowercase())
        .map_err(|rule| format!("may have mixed case, but should otherwise match: {rule}"))
}

/// The groups of the Kubernetes project need a link to their API review.
fn missing_approval(object: &Object) -> Option<FieldError> {
    let group = format!(".{}", object.text(&["spec", "group"]));
    let is_protected = group.ends_with(".k8s.io") || group.ends_with(".kubernetes.io");
    let annotations = FieldRef::field(object, "metadata").key("annotations");
    let approval =
        <FieldRef>::new(format!("{}[{APPROVAL}]", annotations.path), Some(annotations.key(APPROVAL).value));
    if !is_protected || approval.text().starts_with("unapproved") || approval.text().contains("://") {
        return None;
    }
    let detail = format!(
        "protected groups must have approval annotation {APPROVAL:?} with either a URL or a reason starting with \"unapproved\""
    );
    Some(if approval.is_empty() { approval.required(&detail) } else { approval.invalid(&detail) })
}
