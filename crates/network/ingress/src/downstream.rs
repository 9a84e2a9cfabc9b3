//! The client side of the ingress: listeners, connections, and timeouts for clients that stop
//! reading.

pub(crate) mod client_info;
pub(crate) mod client_slots;
pub(crate) mod connection;
pub(crate) mod gateway_sockets;
pub(crate) mod handshake;
pub(crate) mod listener;
mod proxy_protocol;
mod reception;
pub(crate) mod response_progress;
pub(crate) mod transport;
pub(crate) mod write_timeout;
