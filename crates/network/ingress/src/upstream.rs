//! The endpoint side of the ingress: selects an endpoint for a request and leases a connection to it.

pub(crate) mod attempts;
pub(crate) mod connection_lease;
pub(crate) mod connection_pool;
pub(crate) mod endpoint_connections;
pub(crate) mod endpoint_selection;
pub(crate) mod endpoint_stream;
pub(crate) mod endpoint_tls;
pub(crate) mod exchange;
pub(crate) mod external_names;
mod request_sender;
