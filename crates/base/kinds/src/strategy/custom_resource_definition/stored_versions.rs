//! `status.storedVersions`: every version that objects may be stored in.

use xebec_apimachinery::object::Object;
use xebec_model::{custom_resource_definition as crd, custom_resource_definition_version as version};

/// Adds the present storage version.
pub(super) fn record(definition: &mut Object) {
    let storage = crd::spec::VERSIONS.get(definition).find(|version| version::STORAGE.get(version));
    let Some(name) = storage.and_then(|version| version::NAME.find(version)) else { return };
    if !crd::status::STORED_VERSIONS.get(definition).contains(name) {
        crd::status::STORED_VERSIONS.push(definition, name.to_owned());
    }
}
