//! ReferenceGrant and BackendTLSPolicy.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ObjectReference;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct GrantSpec {
    pub(crate) from: Vec<ObjectReference>,
    pub(crate) to: Vec<ObjectReference>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PolicySpec {
    pub(crate) target_refs: Vec<ObjectReference>,
    pub(crate) validation: PolicyValidationSpec,
    pub(crate) options: BTreeMap<String, String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PolicyValidationSpec {
    pub(crate) hostname: String,
    pub(crate) subject_alt_names: Vec<AlternativeNameSpec>,
    pub(crate) ca_certificate_refs: Vec<ObjectReference>,
    #[serde(rename = "wellKnownCACertificates")]
    pub(crate) well_known_ca_certificates: String,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AlternativeNameSpec {
    pub(crate) hostname: Option<String>,
    pub(crate) uri: Option<String>,
}
