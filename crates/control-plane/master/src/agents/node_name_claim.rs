//! Decides which host may use a node's name, without I/O. An existing Node belongs to the key that it
//! is bound to ([`xebec_apiserver::node_key`]). A name without a Node is free for any host with a join
//! token.

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apiserver::User;
use xebec_apiserver::node_key::{bound_to, key_mismatch_message, proven_by};

/// A host that claims a node's name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeNameClaim<'a> {
    /// The name.
    pub name: &'a str,
    /// The key that the host has proved to hold, as [`xebec_apiserver::node_key::fingerprint`] writes
    /// it.
    pub key: &'a str,
}

/// Checks whether a host with a join token may use a name. `earlier` is the user of its previous
/// certificate.
///
/// # Errors
/// If the name belongs to another host. The message says what to do.
pub(crate) fn check_join(
    claim: NodeNameClaim<'_>,
    earlier: Option<&User>,
    node: Option<&Object>,
) -> Result<(), ApiError> {
    let Some(node) = node else { return Ok(()) };
    let is_allowed = match bound_to(node) {
        Some(bound) => bound == claim.key,
        // An earlier version registered this node without its key.
        None => {
            let is_same_host =
                |user: &User| user.node() == Some(claim.name) && proven_by(user) == Some(claim.key);
            earlier.is_some_and(is_same_host) || !was_reported(node)
        }
    };
    if is_allowed {
        Ok(())
    } else {
        Err(ApiError::new(Reason::AlreadyExists, key_mismatch_message(claim.name)))
    }
}

/// Checks whether a node may renew its certificate.
///
/// # Errors
/// If it may not. The message says what to do.
pub(crate) fn check_renewal(
    claim: NodeNameClaim<'_>,
    current_key: Option<&str>,
    node: Option<&Object>,
) -> Result<(), ApiError> {
    let name = claim.name;
    if current_key != Some(claim.key) {
        let why = format!("node {name:?}: renewal cannot change the key: send a CSR for the current key");
        return Err(bad_request(why));
    }
    let Some(node) = node else {
        let why = format!(
            "there is no Node {name:?}: a running agent registers it again and then renews its \
             certificate; a host whose certificate has expired must join with a new token (`xctl token \
             create`)"
        );
        return Err(ApiError::new(Reason::Forbidden, why));
    };
    match bound_to(node) {
        Some(bound) if bound != claim.key => {
            Err(ApiError::new(Reason::Forbidden, key_mismatch_message(name)))
        }
        _ => Ok(()),
    }
}

/// Whether an agent has ever reported the node's status. An admin may create a Node before its host
/// joins.
fn was_reported(node: &Object) -> bool {
    xebec_model::node::status::NODE_INFO.is_set(node)
}

#[cfg(test)]
mod tests {
    use xebec_apiserver::node_key::NODE_KEY;
    use xebec_json::json;

    use super::*;

    fn node(key: &str, reported: bool) -> Object {
        let mut node = Object::default();
        node.set(&["metadata"], json!({"name": "n1", "annotations": {NODE_KEY: key}}));
        if reported {
            node.set(&["status", "nodeInfo"], json!({"kubeletVersion": "v1"}));
        }
        node
    }

    fn user(name: &str, key: &str) -> User {
        let mut user = User { name: format!("system:node:{name}"), ..User::default() };
        user.groups.push("system:nodes".to_owned());
        user.extra.insert(NODE_KEY.to_owned(), vec![key.to_owned()]);
        user
    }

    #[test]
    fn token_permits_a_free_name_or_the_hosts_own() {
        let claim = NodeNameClaim { name: "n1", key: "k1" };
        let [own, wrong_key, wrong_node] =
            [("n1", "k1"), ("n1", "k2"), ("n2", "k1")].map(|(name, key)| user(name, key));
        let cases = [
            ("no Node", None, None, true),
            ("bound to this key", Some(node("k1", true)), None, true),
            ("bound to another key", Some(node("k2", true)), None, false),
            (
                "bound to another key, despite an earlier certificate",
                Some(node("k2", true)),
                Some(&own),
                false,
            ),
            ("unbound", Some(node("", true)), None, false),
            ("unbound, with the host's earlier certificate", Some(node("", true)), Some(&own), true),
            ("a certificate of another key", Some(node("", true)), Some(&wrong_key), false),
            ("a certificate of another node", Some(node("", true)), Some(&wrong_node), false),
            ("created by an admin", Some(node("", false)), None, true),
        ];
        for (case, node, earlier, is_allowed) in cases {
            assert_eq!(check_join(claim, earlier, node.as_ref()).is_ok(), is_allowed, "{case}");
        }
        let error =
            check_join(claim, None, Some(&node("k2", true))).expect_err("name belongs to another host");
        assert!(error.message.contains("delete the Node (`xctl delete node n1`)"), "{error}");
    }

    #[test]
    fn certificate_renewal_requires_the_same_key_and_a_node() {
        let claim = NodeNameClaim { name: "n1", key: "k1" };
        let cases = [
            ("bound", Some("k1"), Some(node("k1", true)), None),
            ("unbound", Some("k1"), Some(node("", true)), None),
            ("deleted", Some("k1"), None, Some(Reason::Forbidden)),
            ("bound to another", Some("k1"), Some(node("k2", true)), Some(Reason::Forbidden)),
            ("another key", Some("k2"), Some(node("k1", true)), Some(Reason::BadRequest)),
            ("no key", None, Some(node("k1", true)), Some(Reason::BadRequest)),
        ];
        for (case, present, node, refused) in cases {
            let outcome = check_renewal(claim, present, node.as_ref());
            assert_eq!(outcome.err().map(|error| error.reason), refused, "{case}");
        }
    }
}
