//! What differs between a host that joins as a node and one that joins as a master.

use std::path::Path;

use anyhow::Result;
use xebec_agent::{AgentConfig, NodeMembership, check_membership};
use xebec_apimachinery::ip::join_host_port;
use xebec_master::MasterConfig;
use xebec_package::SystemdService;

use crate::config_file::{ConfigParser, MASTER_CONFIG, NODE_CONFIG};
use crate::master::{CLIENT_PORT, PEER_PORT};

/// A role in the cluster, implemented by its configuration.
pub(super) trait HostRole: Sized {
    /// The role's name, which is also its subcommand.
    const NAME: &str;
    const SERVICE: SystemdService;
    /// The configuration file that the service reads.
    const CONFIG_PATH: &str;
    /// The text of that file in the package.
    const TEMPLATE: &str;
    const PARSER: ConfigParser<Self>;

    /// The keys for this host's address and those of the masters.
    fn address_keys(address: &str, masters: Vec<String>) -> Vec<(&'static str, toml::Value)>;

    fn token_file(&self) -> Option<&Path>;

    /// The host's name in the cluster, if it has joined before and could join again.
    fn earlier_name(&self) -> Option<&str>;

    /// Whether the host is in no cluster, or needs a token to get back into its own. `earlier` is its configuration so far.
    async fn may_join(&self, earlier: Option<&Self>, token: &str) -> Result<bool>;

    /// Whether a cluster has accepted the host.
    async fn has_joined(&self) -> Result<bool>;
}

impl HostRole for AgentConfig {
    const NAME: &str = "node";
    const SERVICE: SystemdService = SystemdService("xebec-node.service");
    const CONFIG_PATH: &str = NODE_CONFIG;
    const TEMPLATE: &str = include_str!("../../../../packaging/config/node.toml");
    const PARSER: ConfigParser<Self> = Self::parse;

    fn address_keys(address: &str, masters: Vec<String>) -> Vec<(&'static str, toml::Value)> {
        vec![("address", address.into()), ("masters", masters.into())]
    }

    fn token_file(&self) -> Option<&Path> {
        self.token_file.as_deref()
    }

    fn earlier_name(&self) -> Option<&str> {
        xebec_agent::has_certificate(self).then_some(self.name.as_str())
    }

    async fn may_join(&self, earlier: Option<&Self>, token: &str) -> Result<bool> {
        // Any other cluster refuses the node too, so unknown masters with an unknown CA prove nothing.
        let asked = if xebec_agent::trusts_token(self, token) { self } else { earlier.unwrap_or(self) };
        Ok(matches!(check_membership(asked).await?, NodeMembership::NeedsToken(_)))
    }

    async fn has_joined(&self) -> Result<bool> {
        Ok(check_membership(self).await? == NodeMembership::Accepted)
    }
}

impl HostRole for MasterConfig {
    const NAME: &str = "master";
    const SERVICE: SystemdService = SystemdService("xebec-master.service");
    const CONFIG_PATH: &str = MASTER_CONFIG;
    const TEMPLATE: &str = include_str!("../../../../packaging/config/master.toml");
    const PARSER: ConfigParser<Self> = Self::parse;

    fn address_keys(address: &str, masters: Vec<String>) -> Vec<(&'static str, toml::Value)> {
        vec![
            ("client_address", join_host_port(address, CLIENT_PORT).into()),
            ("peer_address", join_host_port(address, PEER_PORT).into()),
            ("join", masters.into()),
        ]
    }

    fn token_file(&self) -> Option<&Path> {
        self.token_file.as_deref()
    }

    fn earlier_name(&self) -> Option<&str> {
        None
    }

    async fn may_join(&self, _: Option<&Self>, _: &str) -> Result<bool> {
        Ok(!self.has_joined().await?)
    }

    async fn has_joined(&self) -> Result<bool> {
        Ok(xebec_master::is_member(self)?)
    }
}
