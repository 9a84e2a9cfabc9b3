//! Reads decoded objects from a state, by the storage name of their resource.
//!
//! An unreadable object counts as missing. The `try_` functions fail with `InternalError` instead.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_state::{Key, ObjectEntry, State, json_scan};

use super::codec;

pub(crate) fn find(state: &State, resource: &str, namespace: &str, name: &str) -> Option<Object> {
    try_find(state, resource, namespace, name).ok()?
}

pub(crate) fn try_find(
    state: &State,
    resource: &str,
    namespace: &str,
    name: &str,
) -> Result<Option<Object>, ApiError> {
    state.get(&Key::new(resource, namespace, name)).map(codec::decode).transpose()
}

/// The objects of one namespace or of all. Each is decoded when the iterator gets to it.
pub(crate) fn list<'a>(
    state: &'a State,
    resource: &str,
    namespace: Option<&'a str>,
) -> impl Iterator<Item = Object> + use<'a> {
    state.list(resource, namespace).filter_map(|(_, _, entry)| codec::decode(entry).ok())
}

/// The entries of a namespace whose labels match. Decodes nothing.
pub(crate) fn select<'a>(
    state: &'a State,
    resource: &str,
    namespace: &'a str,
    selector: &'a LabelSelector,
) -> impl Iterator<Item = &'a ObjectEntry> + use<'a> {
    let entries = state.list(resource, Some(namespace)).map(|(_, _, entry)| entry);
    entries.filter(|entry| selector.matches_labels(json_scan::labels(&entry.value)))
}

pub(crate) fn try_list(
    state: &State,
    resource: &str,
    namespace: Option<&str>,
) -> Result<Vec<Object>, ApiError> {
    state.list(resource, namespace).map(|(_, _, entry)| codec::decode(entry)).collect()
}
