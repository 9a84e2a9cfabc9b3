//! The kinds that configure the API server.

use xebec_apimachinery::error::FieldError;
use xebec_model::custom_resource_definition_version::{schema, subresources};
use xebec_model::{CustomResourceDefinitionVersion, QueuingConfiguration, queuing_configuration as queuing};

use crate::field_ref::FieldRef;

/// Keywords about the object as a whole, which cannot be applied to one of its fields.
const OF_WHOLE_OBJECT: [&str; 12] = [
    "allOf",
    "anyOf",
    "default",
    "enum",
    "maxProperties",
    "minProperties",
    "not",
    "oneOf",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-list-map-keys",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
];
/// Kubernetes deals a hand of queues from this much of a hash.
const HASH_BITS: f64 = 60.0;

/// A status that is written on its own must be valid on its own.
pub(super) fn check_version(
    version: &FieldRef<'_, CustomResourceDefinitionVersion>,
    errors: &mut Vec<FieldError>,
) {
    if !version.at(subresources::STATUS).is_set() {
        return;
    }
    let root = version.at(schema::OPEN_API_V3_SCHEMA);
    let keywords = root.value.as_object().into_iter().flat_map(|keywords| keywords.keys());
    for keyword in keywords.filter(|keyword| OF_WHOLE_OBJECT.contains(&keyword.as_str())) {
        errors.push(root.forbidden(&format!(
            "{keyword} is not allowed at the root if the status subresource is enabled"
        )));
    }
}

pub(super) fn check_queuing(settings: &FieldRef<'_, QueuingConfiguration>, errors: &mut Vec<FieldError>) {
    let queues = settings.get(queuing::QUEUES);
    if (queues as f64).log2() * settings.get(queuing::HAND_SIZE) as f64 > HASH_BITS {
        let why = format!("a hand of {queues} queues may take at most {HASH_BITS} bits: make either smaller");
        errors.push(settings.at(queuing::HAND_SIZE).invalid(&why));
    }
}
