//! `status.storedVersions`: every version that objects may be stored in. Such a version must stay in
//! the spec, so that its objects can be read.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::{custom_resource_definition as crd, custom_resource_definition_version as version};

use crate::field_ref::FieldRef;

pub(super) fn validate(definition: &Object, errors: &mut Vec<FieldError>) {
    let versions = crd::spec::VERSIONS.get(definition);
    let defined: BTreeSet<&str> = versions.filter_map(|version| version::NAME.find(version)).collect();
    for stored in FieldRef::in_object(definition, crd::status::STORED_VERSIONS).elements() {
        let name = stored.text();
        if !defined.contains(name) {
            errors.push(stored.invalid(&format!(
                "missing from spec.versions; {name} was previously a storage version, and must remain in \
                 spec.versions until a storage migration ensures no data remains persisted in {name} and \
                 removes {name} from status.storedVersions"
            )));
        }
    }
}
