//! What the proxy, the ingress and DNS hand to the agent of their node: their counts since it last asked.
//!
//! During an upgrade the two sides may be of different releases, so every field has a default.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use xebec_service_routes::Protocol;

use crate::{ConnectionOutcome, RequestKey, Tally};

/// The counts of one server. Each fills only its own lists.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServerCounts {
    /// From the proxy.
    pub connections: Vec<CountedConnections>,
    /// From the proxy: the addresses of load balancers for which this node answers now.
    pub announced_addresses: Vec<IpAddr>,
    /// From the ingress.
    pub requests: Vec<CountedRequests>,
    /// From DNS.
    pub failed_lookups: Vec<CountedLookups>,
}

/// The client of a connection, as far as the proxy tells clients apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ClientAddress {
    /// A pod of this node.
    Pod(IpAddr),
    /// This node or another one.
    Node,
    /// Anybody else.
    Outside,
}

/// Connections of one client to one port of a Service.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedConnections {
    /// Who has opened them.
    pub client: ClientAddress,
    /// The namespace of the Service.
    pub namespace: String,
    /// The name of the Service.
    pub service: String,
    /// The port of the Service.
    pub port: u16,
    /// The protocol.
    pub protocol: Protocol,
    /// What became of them.
    pub outcome: ConnectionOutcome,
    /// How many.
    pub count: u32,
}

/// Requests with the same key.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct CountedRequests {
    /// The route, the Service and the outcome.
    pub key: RequestKey,
    /// How many, and how long they took.
    pub tally: Tally,
}

/// Queries of one client for one name that got no address.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedLookups {
    /// Who has asked.
    pub client: IpAddr,
    /// The name, without a final dot.
    pub name: String,
    /// How many.
    pub count: u32,
}
