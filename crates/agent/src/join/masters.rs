//! Creates the client with which a node that has joined calls the masters.

use xebec_client::{Client, Server};

use super::pki::NodePki;
use crate::config::AgentConfig;
use crate::error::AgentError;

/// Returns a client with the identity of this node, which must have joined.
///
/// # Errors
/// The certificate cannot be used.
pub fn client(config: &AgentConfig) -> Result<Client, AgentError> {
    connect(config, &NodePki::open(&config.data_dir)?)
}

/// Returns a client with the credentials in `pki`.
pub(crate) fn connect(config: &AgentConfig, pki: &NodePki) -> Result<Client, AgentError> {
    let client = Client::new(parse_master_addresses(&config.masters)?, &pki.credentials()?);
    client.map_err(|error| AgentError::Certificate(error.to_string()))
}

/// Parses master addresses of the form `host:port`.
pub(crate) fn parse_master_addresses(addresses: &[String]) -> Result<Vec<Server>, AgentError> {
    let parse = |address: &String| {
        let url = format!("https://{address}");
        url.parse().map_err(|error| AgentError::Join(format!("masters: {address:?}: {error}")))
    };
    addresses.iter().map(parse).collect()
}
