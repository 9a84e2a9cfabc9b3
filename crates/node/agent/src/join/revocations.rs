//! Keeps the masters' list of revoked certificates, for a cluster that is restored from an older backup.

use super::pki::NodePki;
use crate::error::AgentError;

const REVOCATIONS_FILE: &str = "revocations";

/// Takes the list that a master has sent. A master of the previous release sends none, which must not erase it.
pub(crate) fn record(pki: &NodePki, list: &[u8]) -> Result<(), AgentError> {
    if list.is_empty() || list == read(pki) {
        return Ok(());
    }
    pki.write(REVOCATIONS_FILE, list)
}

/// Empty if the node has none.
pub(crate) fn read(pki: &NodePki) -> Vec<u8> {
    pki.read(REVOCATIONS_FILE).unwrap_or_default()
}
