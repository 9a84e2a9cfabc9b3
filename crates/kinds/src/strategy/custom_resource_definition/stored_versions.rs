//! `status.storedVersions`: every version that objects may be stored in. Such a version must stay in
//! the spec, so that its objects can be read.

use std::collections::BTreeSet;

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};

use crate::field_ref::FieldRef;

const STORED_VERSIONS: &[&str] = &["status", "storedVersions"];

/// Adds the present storage version.
pub(super) fn record(definition: &mut Object) {
    let storage = list(definition, &["spec", "versions"]).find(|version| version["storage"] == true);
    let Some(name) = storage.and_then(|version| version.get("name")) else { return };
    let mut stored: Vec<Value> = list(definition, STORED_VERSIONS).cloned().collect();
    if !stored.contains(name) {
        stored.push(name.clone());
        definition.set(STORED_VERSIONS, stored);
    }
}

pub(super) fn validate(definition: &Object, errors: &mut Vec<FieldError>) {
    let versions = list(definition, &["spec", "versions"]);
    let defined: BTreeSet<&str> = versions.filter_map(|version| version["name"].as_str()).collect();
    for stored in FieldRef::field(definition, "status").items("storedVersions") {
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
