//! The protocols that are served on a node: the agent's API, and those of its plugins.

/// Generated from `proto/xebec/node/v1`: the API of agents, which masters call through tunnels.
#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
pub mod v1 {
    tonic::include_proto!("xebec.node.v1");
}

/// Generated from `proto/plugins`: the Container Storage Interface.
#[allow(missing_docs, unreachable_pub, clippy::enum_variant_names)]
pub mod csi {
    tonic::include_proto!("csi.v1");
}

/// Generated from `proto/plugins`: how a plugin announces itself to a node.
#[allow(missing_docs, unreachable_pub)]
pub mod registration {
    tonic::include_proto!("pluginregistration");
}

/// The header with which an agent tells the leader that it can go on with an interrupted move.
pub const RESUMES_HEADER: &str = "xebec-resumes";
