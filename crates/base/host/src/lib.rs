//! Small wrappers of the host's kernel and C library, for the processes that run on Linux.

pub mod datagram;
pub mod nss;
pub mod wakeups;
