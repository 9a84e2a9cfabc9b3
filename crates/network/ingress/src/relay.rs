//! Passes on what is not HTTP: the connections of TCPRoutes and TLSRoutes, and the datagrams of UDPRoutes.

pub(crate) mod datagrams;
pub(crate) mod streams;
