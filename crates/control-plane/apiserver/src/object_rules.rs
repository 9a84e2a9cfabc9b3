//! Rules for the content of stored objects, shared by the verbs that write. They do no I/O.

pub(crate) mod allocation;
pub(crate) mod certificate_fields;
pub(crate) mod depth;
pub(crate) mod managed_fields;
pub(crate) mod metadata;
mod pod_certificate;
pub(crate) mod size;
pub(crate) mod trust_bundle;
