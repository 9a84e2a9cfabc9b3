//! The gRPC API for users, agents and system pods: its generated code, and objects on the wire.
//!
//! The code is generated from `proto/`. The agent's protocol is in `xebec-node-rpc`, that of the masters in
//! `xebec-raft`, and what they all share in `xebec-transport`.

/// Generated from `proto/xebec/v1`: the API for users, agents and system pods.
#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
pub mod v1 {
    tonic::include_proto!("xebec.v1");
}

/// The file descriptors of [`v1`], for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The paths of all methods with a client stream, such as `/xebec.v1.Pods/Exec`.
pub const CLIENT_STREAMING: &[&str] = include!(concat!(env!("OUT_DIR"), "/client_streaming.rs"));

pub mod encoded_struct;
pub mod object;
pub mod upload;
