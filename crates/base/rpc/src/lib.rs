//! The contract between processes: generated gRPC code, the mapping between API errors and gRPC
//! statuses, and TLS settings.

/// Generated from `proto/xebec/v1`: the API for users, agents and system pods.
#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
pub mod v1 {
    tonic::include_proto!("xebec.v1");
}

/// Generated from `proto/xebec/node/v1`: the API of agents, called through tunnels.
pub mod node {
    /// Version 1.
    #[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
    pub mod v1 {
        tonic::include_proto!("xebec.node.v1");
    }
}

/// Generated from `proto/plugins`: the APIs that plugins serve.
pub mod plugins {
    /// The Container Storage Interface.
    #[allow(missing_docs, unreachable_pub, clippy::enum_variant_names)]
    pub mod csi {
        tonic::include_proto!("csi.v1");
    }

    /// How a plugin announces itself to a node.
    #[allow(missing_docs, unreachable_pub)]
    pub mod registration {
        tonic::include_proto!("pluginregistration");
    }
}

/// Generated from `proto/xebec/raft/v1`: the API between masters.
pub mod raft {
    /// Version 1.
    #[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
    pub mod v1 {
        tonic::include_proto!("xebec.raft.v1");
    }
}

/// The file descriptors of `proto/`, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The paths of all methods with a client stream, such as `/xebec.v1.Pods/Exec`.
pub const CLIENT_STREAMING: &[&str] = include!(concat!(env!("OUT_DIR"), "/client_streaming.rs"));

/// The largest frame of HTTP/2 that masters and their clients take. Each frame costs a system call, so the usual 16 KiB
/// slow the data of volumes down.
pub const MAX_HTTP2_FRAME_BYTES: u32 = 64 << 10;

pub mod bundle_verifier;
pub mod codec;
pub mod encoded_struct;
pub mod epoch;
pub mod error;
pub mod handshake_failure;
pub mod object;
pub mod peer_server;
pub mod pinned;
pub mod tls;
pub mod tunnel;
pub mod upload;
