//! Small wrappers of the host's kernel and C library, for the processes that run on Linux.
//!
//! - [`datagram`] sends and receives UDP in batches.
//! - [`nss`] limits glibc to its built-in name services, for both programs.
//! - [`wakeups`] says when a loop wakes.
//!
//! Each module states its own invariants.

pub mod datagram;
pub mod nss;
pub mod wakeups;
