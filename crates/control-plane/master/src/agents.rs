//! The master's side of the node agents: their names, sessions, heartbeats and tunnels.

pub(crate) mod dialer;
pub(crate) mod heartbeat_pace;
pub(crate) mod heartbeat_reports;
pub(crate) mod liveness;
pub(crate) mod node_name_claim;
pub(crate) mod node_sessions;
mod reception;
pub(crate) mod returned_nodes;
