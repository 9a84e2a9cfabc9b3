//! Binds a Node to the public key of its agent.
//!
//! A Node is bound to the key that it is registered with. A certificate for the same name with
//! another key is then refused, whoever issued it.
//!
//! The key's hash is an annotation of the Node, so it is deleted with the Node. Removing the
//! annotation lets the next agent of that name register. Any other value locks the agent out.

use std::collections::BTreeMap;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_state::{Key, State, json_scan};

use crate::User;
use crate::authentication::node_lock::{NodeLock, locked_out_message};
use crate::authentication::unauthorized;
use crate::store::codec;

/// The annotation of a Node, and the key in the `extra` of a node's [`User`].
pub const NODE_KEY: &str = "xebec.io/node-key";

/// The value of the annotation for a public key (DER, the SubjectPublicKeyInfo of X.509).
#[must_use]
pub fn fingerprint(public_key: &[u8]) -> String {
    format!("sha256:{}", xebec_transport::pinned::hash(public_key))
}

/// The key that a node agent authenticated with, or `None` for an impersonated user.
#[must_use]
pub fn proven_by(user: &User) -> Option<&str> {
    user.extra.get(NODE_KEY)?.first().map(String::as_str)
}

/// The key that a Node is bound to.
#[must_use]
pub fn bound_to(node: &Object) -> Option<&str> {
    node.annotation(NODE_KEY).filter(|key| !key.is_empty())
}

/// The message for an agent with another key.
#[must_use]
pub fn key_mismatch_message(node: &str) -> String {
    format!(
        "node {node:?} is already registered with another key: if its host was reinstalled, delete the Node \
         (`xctl delete node {node}`) and let it join again; otherwise give this host another name"
    )
}

/// The [`User::extra`] fields of a client certificate.
pub(crate) fn extra(public_key: &[u8]) -> BTreeMap<String, Vec<String>> {
    BTreeMap::from([(NODE_KEY.to_owned(), vec![fingerprint(public_key)])])
}

/// Whether the user is an agent whose Node is bound to its key.
pub(crate) fn is_registered(user: &User, state: &State) -> bool {
    let entry = user.node().and_then(|name| state.get(&Key::new("nodes", "", name)));
    let path = ANNOTATIONS.path().iter().copied().chain([NODE_KEY]);
    let bound = entry.and_then(|entry| json_scan::plain_text(&entry.value, path));
    bound.is_some() && bound == proven_by(user)
}

/// Rejects an agent that is locked out, or whose Node is bound to another key.
pub(crate) fn check(user: &User, state: &State) -> Result<(), ApiError> {
    let (Some(name), Some(proven)) = (user.node(), proven_by(user)) else { return Ok(()) };
    if NodeLock::read(state, name).is_some_and(|lock| lock.successor.as_deref() != Some(proven)) {
        return Err(unauthorized(locked_out_message(name)));
    }
    // Every request of an agent passes here, so the usual case decodes nothing.
    if is_registered(user, state) {
        return Ok(());
    }
    let node = state.get(&Key::new("nodes", "", name)).and_then(|entry| codec::decode(entry).ok());
    match node.as_ref().and_then(bound_to) {
        Some(bound) if bound != proven => Err(unauthorized(key_mismatch_message(name))),
        _ => Ok(()),
    }
}
