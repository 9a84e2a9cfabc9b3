//! The `[network]` table of a node's configuration.

use serde::Deserialize;

/// The annotation by which a Node tells the others its [`PodRouting`]. A Node without it is
/// reached directly.
pub(crate) const ROUTING_ANNOTATION: &str = "xebec.io/pod-routing";

/// How a node uses the host's network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NetworkConfig {
    /// How packets reach the pods of other nodes.
    pub routing: PodRouting,
    /// Whether the node makes the host's firewalls accept the cluster's traffic.
    pub manage_firewall: bool,
    /// Whether other nodes cannot reach this one. By default, the node finds out when it joins.
    pub behind_nat: Option<bool>,
    /// Whether published ports answer at the host's IPv6 addresses, although the cluster has only IPv4.
    pub publish_ipv6: bool,
}

impl Default for NetworkConfig {
    fn default() -> Self {
        Self { routing: PodRouting::Tunnel, manage_firewall: true, behind_nat: None, publish_ipv6: false }
    }
}

/// How packets reach the pods of other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PodRouting {
    /// Through a VXLAN tunnel, which works where the network drops pod addresses.
    Tunnel,
    /// Without the tunnel, to and from the nodes of the same subnet.
    Direct,
}

impl PodRouting {
    /// The value of the annotation.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Tunnel => "tunnel",
            Self::Direct => "direct",
        }
    }
}
