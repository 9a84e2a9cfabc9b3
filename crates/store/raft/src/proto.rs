//! The API between masters, and the records of their logs.

/// Generated from `proto/xebec/raft/v1`.
#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant)]
pub mod v1 {
    tonic::include_proto!("xebec.raft.v1");
}
