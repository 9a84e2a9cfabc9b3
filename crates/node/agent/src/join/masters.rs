//! Creates the client with which a node that has joined calls the masters. The node remembers the masters
//! that it was last told, because those in its configuration may be gone at its next start.

use std::net::SocketAddr;

use xebec_client::{Client, Server};

use super::pki::{NodePki, certificate_error};
use crate::config::AgentConfig;
use crate::error::AgentError;

/// The file with one master's address per line. It lies beside the CA of their cluster.
const MASTERS_FILE: &str = "masters";
/// The file with the [epoch](xebec_transport::epoch) of the newest cluster that the node has seen, if that was restored.
pub(super) const EPOCH_FILE: &str = "epoch";

/// Returns a client with the credentials in `pki`.
pub(crate) fn connect(config: &AgentConfig, pki: &NodePki) -> Result<Client, AgentError> {
    let client = Client::new(parse_master_addresses(&known_masters(config, pki))?, &pki.credentials()?);
    Ok(client.map_err(certificate_error)?.with_epoch_file(pki.path(EPOCH_FILE)))
}

/// Forgets the epoch, which says nothing about another cluster that the node joins.
pub(super) fn forget_epoch(pki: &NodePki) -> Result<(), AgentError> {
    let path = pki.path(EPOCH_FILE);
    xebec_files::if_found(std::fs::remove_file(&path)).map(drop).map_err(AgentError::at(&path))
}

/// The configured masters, then the remembered ones. After a restore, those that are only configured come last:
/// they may have been replaced, and a join carries no epoch by which they would notice that.
pub(super) fn known_masters(config: &AgentConfig, pki: &NodePki) -> Vec<String> {
    let text = String::from_utf8(pki.read(MASTERS_FILE).unwrap_or_default()).unwrap_or_default();
    let remembered = text.lines().filter(|line| line.parse::<SocketAddr>().is_ok()).map(str::to_owned);
    let others = remembered.filter(|address| !config.masters.contains(address));
    let mut masters: Vec<String> = config.masters.iter().cloned().chain(others).collect();
    if pki.has(EPOCH_FILE) {
        masters.sort_by_key(|master| !text.lines().any(|line| line == master));
    }
    masters
}

/// Makes the client use these masters, and remembers them.
pub(crate) fn update_masters(
    client: &Client,
    pki: &NodePki,
    mut addresses: Vec<String>,
) -> Result<(), AgentError> {
    client.set_servers(parse_master_addresses(&addresses)?);
    // Each master lists itself first, which is no reason to write.
    addresses.sort();
    let text = addresses.join("\n");
    if text.is_empty() || pki.read(MASTERS_FILE).is_ok_and(|stored| stored == text.as_bytes()) {
        return Ok(());
    }
    pki.write(MASTERS_FILE, text.as_bytes())
}

/// Parses master addresses of the form `host:port`.
pub(crate) fn parse_master_addresses(addresses: &[String]) -> Result<Vec<Server>, AgentError> {
    let parse = |address: &String| {
        let url = format!("https://{address}");
        url.parse().map_err(|error| AgentError::Join(format!("masters: {address:?}: {error}")))
    };
    addresses.iter().map(parse).collect()
}
