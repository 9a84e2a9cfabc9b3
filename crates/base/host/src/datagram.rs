//! Batched UDP I/O, for the DNS server and the Service proxy.
//!
//! System calls dominate the cost of a small datagram, so a [`DatagramBatch`] receives and sends up to [`BATCH_SIZE`]
//! of them per call.
//!
//! # Invariants
//!
//! - A batch allocates only when it is created, never per datagram, and copies no payload. This is the hot path of its
//!   users.

mod batch;
mod syscalls;

#[cfg(test)]
mod tests;

pub use self::batch::DatagramBatch;
pub use self::syscalls::{BATCH_SIZE, DatagramAddresses};
