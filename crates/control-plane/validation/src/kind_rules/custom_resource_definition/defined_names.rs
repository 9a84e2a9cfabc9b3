//! Validates the group and the names of a CustomResourceDefinition.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::{
    CustomResourceDefinitionNames, custom_resource_definition as crd,
    custom_resource_definition_names as names, custom_resource_definition_spec as spec, object,
};

use crate::field_ref::FieldRef;

const APPROVAL: &str = "api-approved.kubernetes.io";

/// The maximum number of short names. Every version has a copy of them.
const MAX_SHORT_NAMES: usize = 256;

pub(super) fn validate(object: &Object, errors: &mut Vec<FieldError>) {
    let spec = FieldRef::in_object(object, crd::SPEC);
    spec.at(spec::GROUP).require(group_name, errors);
    let names = spec.at(spec::NAMES);
    names.at(names::PLURAL).require_value(errors);
    names.at(names::KIND).require_value(errors);
    validate_spelling(&names, errors);
    let expected_name = format!("{}.{}", names.get(names::PLURAL), spec.get(spec::GROUP));
    if object.name() != expected_name {
        let name = FieldRef::in_object(object, object::metadata::NAME);
        errors.push(name.invalid(&format!("must be spec.names.plural+\".\"+spec.group: {expected_name}")));
    }
    errors.extend(missing_approval(object));
}

/// Validates the names that are set, in the spec or in the status.
pub(super) fn validate_spelling(
    names: &FieldRef<'_, CustomResourceDefinitionNames>,
    errors: &mut Vec<FieldError>,
) {
    names.at(names::PLURAL).validate_unless_empty(name::dns1035_label, errors);
    names.at(names::SINGULAR).validate_unless_empty(name::dns1035_label, errors);
    let kind = names.at(names::KIND);
    let list_kind = names.at(names::LIST_KIND);
    kind.validate_unless_empty(kind_name, errors);
    list_kind.validate_unless_empty(kind_name, errors);
    if !kind.is_empty() && kind.value == list_kind.value {
        errors.push(list_kind.invalid("kind and listKind may not be the same"));
    }
    names.at(names::SHORT_NAMES).validate_max_items(MAX_SHORT_NAMES, errors);
    for word in names.items(names::SHORT_NAMES).iter().chain(&names.items(names::CATEGORIES)) {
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
    let group = format!(".{}", crd::spec::GROUP.get(object));
    let is_protected = group.ends_with(".k8s.io") || group.ends_with(".kubernetes.io");
    let annotations = object::metadata::ANNOTATIONS;
    let approval =
        <FieldRef>::new(format!("{annotations}[{APPROVAL}]").into(), annotations.get(object).json(APPROVAL));
    if !is_protected || approval.text().starts_with("unapproved") || approval.text().contains("://") {
        return None;
    }
    let detail = format!(
        "protected groups must have approval annotation {APPROVAL:?} with either a URL or a reason starting with \"unapproved\""
    );
    Some(if approval.is_empty() { approval.required(&detail) } else { approval.invalid(&detail) })
}
