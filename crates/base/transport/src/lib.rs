//! What all protocols share: the TLS settings, the verifiers of servers, the codec, the server of the peer port, and
//! the mapping between API errors and gRPC statuses. It has no generated code.
//!
//! # Invariants
//!
//! - One table maps API errors to gRPC statuses and back, so a client sees the same error over gRPC and REST.

pub mod bundle_verifier;
pub mod codec;
pub mod epoch;
pub mod error;
pub mod handshake_failure;
pub mod peer_server;
pub mod pinned;
mod thread_safety;
pub mod tls;
pub mod tunnel;

/// The largest frame of HTTP/2 that masters and their clients take. Each frame costs a system call, so the usual 16 KiB
/// slow the data of volumes down.
pub const MAX_HTTP2_FRAME_BYTES: u32 = 64 << 10;
